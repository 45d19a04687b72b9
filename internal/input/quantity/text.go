package quantity

import "quorate/internal/message"

// Text returns bytes in binary units, as in 1.5 GiB.
func Text(n int64) string { return message.SizeText(n) }
