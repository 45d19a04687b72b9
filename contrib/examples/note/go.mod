module example.com/note

go 1.27.0

require (
	connectrpc.com/connect v1.21.1
	quorate v0.0.0
)

// The directory with the source code of Quorate.
replace quorate => ../../..
