// Package features tests with whole nodes the mirrors, the schema registry, the share groups and package operate.
// A file's name begins with its subject: mirror, registry, shares or operate.
package features
