package kit

import "golang.org/x/sys/windows"

// PrepareTerminal makes the console interpret the escape sequences of progress lines and serial consoles (Microsoft, "Console
// Virtual Terminal Sequences", "Output Sequences").
func PrepareTerminal() (restore func()) {
	before := map[windows.Handle]uint32{}
	for _, handle := range []windows.Handle{windows.Stdout, windows.Stderr} {
		var mode uint32
		if windows.GetConsoleMode(handle, &mode) == nil { // fails for files and pipes
			before[handle] = mode
		}
	}
	for handle, mode := range before {
		_ = windows.SetConsoleMode(handle, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // an older console shows the sequences
	}
	return func() {
		for handle, mode := range before {
			_ = windows.SetConsoleMode(handle, mode)
		}
	}
}
