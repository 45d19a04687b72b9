//go:build unix

package cli

// prepareTerminal has nothing to do: terminals on Unix interpret escape sequences.
func prepareTerminal() (restore func()) { return func() {} }
