// Package kit has what the commands of several subjects share: the App of one run, the connection to clusterd, errors with
// an exit status, output as tables and JSON, progress, prompts, flag values and shell completion. It imports no subject.
package kit
