package notify

import "quorate/internal/catalog"

// Kinds are all kinds of events, as docs/reference/scripting.md lists them.
var Kinds = catalog.Kinds()
