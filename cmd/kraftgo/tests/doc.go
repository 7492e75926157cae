// Package tests runs the commands as a user does, against whole nodes in the test's process. A file's name
// begins with the family of its commands.
package tests
