package terminal

// leadsProcessGroup returns true, since Windows does not say whether a script started this process.
// So commands ask for confirmation even in a script, if it runs in a console and does not give
// --yes.
func leadsProcessGroup() bool { return true }
