// Package etcdpb contains the subset of etcd's client protocol that the consensus benchmark uses: a put, and
// a query for the leader.
package etcdpb
