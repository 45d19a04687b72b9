package kit

import (
	"fmt"
	"time"

	"quorate/cluster/access"
)

// rightsKey is the same for all users who get the same responses from the API. It is part of the key of every cache
// that users share.
func (u User) rightsKey() string { return fmt.Sprintf("%d %t %#v ", u.Role, u.Owner, u.Grants.All()) }

// User is a signed-in user.
type User struct {
	Name      string
	Role      access.Role // for the whole cluster
	Grants    *access.Grants
	Certified bool      // signed in by a client certificate, not by a session that can be ended
	Ends      time.Time // end of the session
	Session   string    // its ID
	Display   bool      // the session is that of a wall display
	Address   string    // of the browser
	Owner     bool      // an administrator who can confirm what needs root
}

// Caller returns the user as the API sees them.
func (u User) Caller() access.Caller {
	return access.Caller{Role: u.Role, User: u.Name, Grants: u.Grants, Browser: u.Address, Owner: u.Owner}
}
