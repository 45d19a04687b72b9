// Package keeperpb is the API between clusterd and noded, generated from
// keeper.proto.
//
// node/noded uses it, and so does clusterd, which serves LeaseService.
//
// Caveats: none beyond those in keeper.proto.
package keeperpb
