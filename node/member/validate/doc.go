// Package validate tests whether servers are suitable for a cluster: their networks, their system, and the
// storage that they share. It queries the nodes themselves, and recommends an action for each finding.
//
// The API's Validate calls it, both before a cluster is created and on a running cluster. It changes nothing
// permanently: the tests of free LUNs register their own keys, write to the last block if the end of the LUN
// is empty, and always clean up both. If all nodes fail during a test, the leftovers are removed by the next
// validation (removeLeftovers), or when a cluster takes the LUN (node/member/vacate).
//
// Caveats: a skipped check has no finding; its text gives the reason. An error on one node never stops the
// checks of the others.
package validate
