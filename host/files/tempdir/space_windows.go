package tempdir

// hasSpace does not check: no daemon runs on Windows, and there is no other directory to choose.
func hasSpace(string) bool { return true }
