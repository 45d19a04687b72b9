package console

import "quorate/cluster/access"

// The methods in this file only decide which controls a page shows. The API enforces the rights.

// ReadsCluster reports whether the user sees the whole cluster, and not only the VMs with certain tags.
func (p page) ReadsCluster() bool { return p.User.role.Includes(access.Reader) }

// Operates reports whether the user may run all VMs and drain nodes.
func (p page) Operates() bool { return p.User.role.Includes(access.Operator) }

// Administers reports whether the user may change the cluster's configuration.
func (p page) Administers() bool { return p.User.role.Includes(access.Administrator) }

// OperatesVM reports whether the user may run a VM with the given tags.
func (p page) OperatesVM(tags []string) bool {
	return p.User.caller().RoleFor(tags).Includes(access.Operator)
}

// AdministersVM reports whether the user may change a VM with the given tags.
func (p page) AdministersVM(tags []string) bool {
	return p.User.caller().RoleFor(tags).Includes(access.Administrator)
}

// OperatesSomeVM reports whether the user may run all VMs, or those with some tag.
func (p page) OperatesSomeVM() bool { return p.User.caller().HighestRole().Includes(access.Operator) }

// AdministersSomeVM reports whether the user may create and change all VMs, or those with some tag.
func (p page) AdministersSomeVM() bool {
	return p.User.caller().HighestRole().Includes(access.Administrator)
}
