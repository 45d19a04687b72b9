package quantity

import "quorate/internal/sizetext"

// Text returns bytes in binary units, as in 1.5 GiB.
func Text(n int64) string { return sizetext.Of(n) }
