// Package records converts between records and the text in which people read and write them.
//
// A [Reader] reads records from raw lines, JSON Lines or CSV, as editors and spreadsheets save them.
// A [Format] prints a record, a [Decoder] turns keys and values with a schema into JSON, and a
// [Filter] chooses records. Errors and notes name the flags of 'kraftgo produce' and 'consume'.
package records
