// Package standincmd has the hidden command 'kraftgo stand-in', which the image with a shell runs in
// place of Kafka's tools.
//
// A stand-in has the flags that health checks, set-up steps and quick starts use, and Kafka's output
// and exit codes for them. Any other flag is an error, so that no option for security is passed over.
package standincmd
