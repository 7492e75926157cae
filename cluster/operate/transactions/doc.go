// Package transactions lists and describes transactions, finds those that hang, and aborts them.
package transactions
