// Package syntax parses what people type: positions in a log, sizes, settings with units, the words
// of an ACL, quotas and new passwords. The kraftgo command and the console both use it, so that they
// accept the same input. They and package declare also share the warnings of [ACLWarnings],
// [QuotaWarnings] and [operate.Client.SettingWarnings]. Errors name the flags of the command.
package syntax
