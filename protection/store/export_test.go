package store

// OnStep sets a function that is called between any two changes of the directory.
func (s *Store) OnStep(f func()) { s.onStep = f }

// WithoutHoles makes removals behave as on a file system that cannot punch holes.
func (s *Store) WithoutHoles() { s.noHoles = true }
