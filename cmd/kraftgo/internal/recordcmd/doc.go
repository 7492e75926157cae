// Package recordcmd has the commands for records and their transactions: produce, consume, bench,
// txn and 'topic copy'.
package recordcmd
