// Package record keeps the lasting record of calls, sign-ins and events on one node, outside the database.
//
// Each node has a whole copy. It adds its own entries and the events of its replica, and copies the rest from the other nodes. The
// leader sends the entries to a syslog server. node/clusterd runs a Recorder; node/api, the console and package signin add to it.
//
// An entry is added in memory, and one goroutine writes it later, so no caller waits for the disk. The files are append-only segments
// with checksums. They are not mapped into memory, as embedded databases would do: a page fault on a disk that hangs cannot be
// preempted, and would stop the whole daemon at the next garbage collection.
//
// No wall clock orders or expires entries. They are ordered by the events of the database, and age only while clusterd runs.
//
// Caveats: an entry is lost if its node loses power before it is written or copied, which takes a fraction of a second.
package record
