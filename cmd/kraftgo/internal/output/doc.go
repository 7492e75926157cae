// Package output prints the results of commands as tables or as JSON, or writes them to the file of
// --out. It escapes the names that clients have chosen.
package output
