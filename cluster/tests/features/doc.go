// Package features tests with whole nodes the mirrors, the schema registry and the share groups. A file's
// name begins with its subject: mirror, registry or shares.
package features
