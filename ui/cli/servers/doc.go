// Package servers has the commands that validate servers, create a cluster from them and maintain it: nodes, quorum, fencing,
// updates and power.
package servers
