//go:build unix

package kit

// PrepareTerminal has nothing to do: terminals on Unix interpret escape sequences.
func PrepareTerminal() (restore func()) { return func() {} }
