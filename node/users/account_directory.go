package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/effect"
	"quorate/cluster/names"
	"quorate/cluster/rules/depend"
	"quorate/internal/catalog"
	"quorate/internal/lockout"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/preview"
	"quorate/node/users/signin"
	"quorate/node/users/signin/ldap"
	"quorate/node/users/signin/oidc"
	"quorate/resources"
)

// directoryTimeout limits the requests of one call to a directory.
const directoryTimeout = 30 * time.Second

func directoryInfo(d *pb.UserDirectory) *apipb.DirectoryInfo {
	l, o := d.GetLdap(), d.GetOidc()
	info := &apipb.DirectoryInfo{
		Name: d.GetName(), Kind: "ldap", Servers: slices.Clone(l.GetServers()), BindUser: l.GetBindUser(), Base: l.GetBase(),
		Domains: slices.Clone(l.GetDomains()), UserAttribute: l.GetUserAttribute(),
		Issuer: o.GetIssuer(), ClientId: o.GetClientId(), NameClaim: o.GetNameClaim(), GroupsClaim: o.GetGroupsClaim(),
		Scopes: slices.Clone(o.GetScopes()),
	}
	if o != nil {
		info.Kind = "oidc"
	} else if l.GetActiveDirectory() {
		info.Kind = "active-directory"
	}
	for _, g := range d.GetGroups() {
		info.Groups = append(info.Groups, &apipb.DirectoryGroupInfo{Id: g.Id, Name: g.Name, Grants: grantInfos(g.Grants)})
	}
	return info
}

// directoryNamed returns a copy of a directory.
func directoryNamed(m *member.Member, name string) (d *pb.UserDirectory, err error) {
	m.DB.View(func(s *pb.State) { d = proto.CloneOf(cluster.UserDirectoryNamed(s, names.Clean(name))) })
	if d == nil {
		return nil, rpcerr.NotFound(catalog.NoSuchDirectory.Err(name))
	}
	return d, nil
}

// proposeForDirectory executes a command, and returns the directory that it has changed.
func proposeForDirectory(
	ctx context.Context, m *member.Member, name string, c *pb.Command,
) (*connect.Response[apipb.DirectoryInfo], error) {
	if _, err := m.Propose(ctx, c); err != nil {
		return nil, err
	}
	d, err := directoryNamed(m, name)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(directoryInfo(d)), nil
}

// withLDAP calls use with a connection to a directory.
func withLDAP(ctx context.Context, d *pb.UserDirectory, use func(*ldap.Conn) error) error {
	ctx, cancel := context.WithTimeout(lockout.Asked(ctx), directoryTimeout)
	defer cancel()
	conn, err := ldap.Connect(ctx, d)
	if err == nil {
		defer conn.Close()
		err = use(conn)
	}
	if errors.Is(err, ldap.ErrNoUser) {
		return connect.NewError(connect.CodeNotFound, err)
	} else if err != nil {
		return rpcerr.Refused(catalog.DirectoryWithCause.Err(d.Name, err))
	}
	return nil
}

// DirectoryList implements the service.
func (h *Handlers) DirectoryList(
	ctx context.Context, _ *connect.Request[apipb.DirectoryListRequest],
) (*connect.Response[apipb.DirectoryListResponse], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	res := &apipb.DirectoryListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, name := range slices.Sorted(maps.Keys(s.UserDirectories)) {
			res.Directories = append(res.Directories, directoryInfo(s.UserDirectories[name]))
		}
	})
	return connect.NewResponse(res), nil
}

// DirectorySet implements the service.
func (h *Handlers) DirectorySet(
	ctx context.Context, r *connect.Request[apipb.DirectorySetRequest],
) (*connect.Response[apipb.DirectoryInfo], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	d := &pb.UserDirectory{Name: names.Clean(r.Msg.Directory.GetName())}
	if r.Msg.Add {
		m.DB.View(func(s *pb.State) {
			err = cluster.CheckNewLabel(s, catalog.NounDirectory.With(), d.Name, maps.Keys(s.UserDirectories))
		})
		if err != nil {
			return nil, rpcerr.Invalid(err)
		}
	} else if d, err = directoryNamed(m, d.Name); err != nil {
		return nil, err
	}
	formerClient := d.Oidc.GetClientId()
	if err := signin.ChangeSettings(d, r.Msg); err != nil {
		return nil, rpcerr.Invalid(err)
	}
	if preview.Skips(ctx, d.Name) { // the command needs what the directory says about itself
		kind := map[bool]string{true: effect.Added, false: effect.Changed}[r.Msg.Add]
		return nil, preview.Stop(ctx, effect.Object{Kind: "directory", Name: d.Name}.Whole(kind))
	} else if d.Ldap != nil {
		err = withLDAP(ctx, d, (*ldap.Conn).Discover)
	} else if err = oidc.CompleteIssuer(ctx, d); err != nil {
		err = rpcerr.Refused(err)
	}
	if err != nil {
		return nil, err
	}
	warnings := append(providerWarnings(d, formerClient), problemsOf(checkDirectory(ctx, m, d))...)
	set := &pb.UserDirectorySet{Directory: d, Add: r.Msg.Add}
	res, err := proposeForDirectory(ctx, m, d.Name, &pb.Command{Kind: &pb.Command_UserDirectorySet{UserDirectorySet: set}})
	if err != nil {
		return nil, err
	}
	res.Msg.Warnings = warnings
	return res, nil
}

// providerWarnings returns what an administrator should know about the new settings of a provider.
func providerWarnings(d *pb.UserDirectory, formerClient string) (warnings []string) {
	if oidc.UsesVerifiableClaim(d.Oidc) {
		warnings = append(warnings, "names or roles come from an address that users may be able to choose: it is refused if the "+
			"provider marks it as not verified, but some providers, such as Entra ID, send no such mark")
	}
	if formerClient == "" || formerClient == d.Oidc.GetClientId() {
		return warnings
	}
	return append(warnings, "the provider may give the new client ID other subjects, so each known user is recognized by name at "+
		"the next sign-in")
}

// DirectoryRemove implements the service.
func (h *Handlers) DirectoryRemove(
	ctx context.Context, r *connect.Request[apipb.DirectoryRemoveRequest],
) (*connect.Response[apipb.DirectoryRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	remove := &pb.UserDirectoryRemove{Name: names.Clean(r.Msg.Name)}
	noteUsers := usersOfDirectory(m, remove.Name)
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_UserDirectoryRemove{UserDirectoryRemove: remove}}); err != nil {
		return nil, err
	}
	noteUsers(ctx)
	return connect.NewResponse(&apipb.DirectoryRemoveResponse{}), nil
}

// maxGroupName limits the name, SID or DN of a group, in bytes.
const maxGroupName = 1024

// DirectoryGrant implements the service.
func (h *Handlers) DirectoryGrant(
	ctx context.Context, r *connect.Request[apipb.DirectoryGrantRequest],
) (*connect.Response[apipb.DirectoryInfo], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	d, err := directoryNamed(m, r.Msg.Directory)
	if err != nil {
		return nil, err
	}
	typed := strings.TrimSpace(r.Msg.Group)
	if typed == "" || len(typed) > maxGroupName || strings.ContainsFunc(typed, unicode.IsControl) {
		return nil, rpcerr.Invalid(catalog.DirectoryGroupInvalid.Err(fmt.Sprintf("%.80q", typed), maxGroupName))
	}
	group := &pb.DirectoryGroup{Id: typed, Name: typed}
	if group.Grants, err = readGrants(r.Msg.Grants); err != nil {
		return nil, err
	}
	if err := identifyGroup(ctx, d, group); err != nil {
		return nil, err
	}
	grant := &pb.UserDirectoryGrant{Directory: d.Name, Group: group}
	return proposeForDirectory(ctx, m, d.Name, &pb.Command{Kind: &pb.Command_UserDirectoryGrant{UserDirectoryGrant: grant}})
}

// identifyGroup replaces the typed ID and name of a group by those that the directory has.
func identifyGroup(ctx context.Context, d *pb.UserDirectory, group *pb.DirectoryGroup) error {
	typed := group.Id
	if !slices.ContainsFunc(group.Grants, func(g *pb.Grant) bool { return g.Role != pb.UserRole_USER_ROLE_NONE }) {
		// A role can be taken away while the directory is down, or after the group was deleted there.
		at := slices.IndexFunc(d.Groups, func(g *pb.DirectoryGroup) bool { return g.Id == typed })
		named := slices.DeleteFunc(slices.Clone(d.Groups), func(g *pb.DirectoryGroup) bool { return !resources.SameLabel(g.Name, typed) })
		switch {
		case at >= 0:
			named = d.Groups[at : at+1]
		case len(named) > 1:
			return rpcerr.Invalid(catalog.DirectoryGroupAmbiguous.Err(len(named), typed))
		case len(named) == 0 && d.Ldap == nil:
			return rpcerr.NotFound(catalog.DirectoryGroupWithoutRole.Err(typed))
		}
		if len(named) == 1 {
			group.Id, group.Name = named[0].Id, named[0].Name
			return nil
		}
	}
	if d.Ldap == nil {
		return nil
	}
	return withLDAP(ctx, d, func(conn *ldap.Conn) (err error) {
		group.Id, group.Name, err = signin.FindGroup(conn, d, typed)
		group.Name = cmp.Or(group.Name, typed)
		return err
	})
}

// DirectoryLookup implements the service.
func (h *Handlers) DirectoryLookup(
	ctx context.Context, r *connect.Request[apipb.DirectoryLookupRequest],
) (*connect.Response[apipb.DirectoryLookupResponse], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	d, err := directoryNamed(m, r.Msg.Directory)
	if err != nil {
		return nil, err
	}
	if d.Ldap == nil {
		return nil, rpcerr.Refused(catalog.GroupsOnlyAtSignIn.Err(d.Name))
	}
	res := &apipb.DirectoryLookupResponse{}
	if err := withLDAP(ctx, d, func(conn *ldap.Conn) error {
		u, err := signin.FindUser(conn, d, r.Msg.User)
		if err != nil {
			return catalog.WithCause.Err(fmt.Sprintf("%.80q", r.Msg.User), err)
		}
		res.User = signin.AccountName(d.Name, u.Name)
		res.Dn = u.DN
		res.Disabled = u.Disabled
		if res.Groups, err = conn.GroupsOf(u); err != nil {
			return err
		}
		res.GroupNames, err = conn.GroupNames(res.Groups)
		return err
	}); err != nil {
		return nil, err
	}
	res.Grants = grantInfos(cluster.GroupGrants(d, res.Groups))
	return connect.NewResponse(res), nil
}

// usersOfDirectory returns a function that records the users who were removed with a directory. They exist only through it, so they do
// not hold its removal up.
func usersOfDirectory(m *member.Member, name string) (note func(context.Context)) {
	var users []string
	m.DB.View(func(s *pb.State) {
		name = cluster.UserDirectoryNamed(s, name).GetName()
		for _, user := range depend.UsersOf(depend.All(s), depend.Object{Kind: depend.Directory, Name: name}) {
			users = append(users, user.Name)
		}
	})
	return func(ctx context.Context) {
		if len(users) > 0 {
			first := users[:min(len(users), member.MaxNamedInEvent)]
			m.NoteAs(ctx, name, catalog.DirectoryRemovedWithUsers.With(len(users), name, message.ListOf(first, ", ")))
		}
	}
}
