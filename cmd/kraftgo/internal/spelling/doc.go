// Package spelling turns the commands and flags of rpk and of Kafka's tools into kraftgo's, before
// the command line is parsed. So each command has one name, and each flag is read in one place.
//
// It changes only words that kraftgo would refuse. A spelling is translated if it does the same
// here as in its own tool. Otherwise the error names what to type, and nothing runs.
package spelling
