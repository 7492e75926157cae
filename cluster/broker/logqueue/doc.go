// Package logqueue keeps the work of a node from waiting for its log.
//
// A [Queue] takes lines at once, and a goroutine writes them in their order. The program puts one
// before its standard error ([NewWriter]), and passes it to its nodes with [NewContext]. A node
// in another program puts one before the handler that it was given ([Protect]).
//
// # What if
//
//   - the destination blocks, or is too slow: the oldest lines are dropped when the queue is full.
//     The newest stay, since the last line says why a node has ended. A line with the number of the
//     dropped ones takes their place;
//   - a write fails, as to a closed pipe: the line counts as dropped, and the next one is tried;
//   - the process is killed, or panics: the lines that wait are lost.
package logqueue
