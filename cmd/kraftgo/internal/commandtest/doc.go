// Package commandtest runs commands in tests, and starts the brokers that they need. Each test
// makes a [Shell] of its own. The TestMain of its package calls [Main].
package commandtest
