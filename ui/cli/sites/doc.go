// Package sites has the command `clusterctl replica`: peers at other sites, replicas of VMs, and failover between sites.
package sites
