package tgttest

import (
	"strings"
	"testing"
)

// Quirk is a behavior that RFC 7143 allows and that tgt does not show by itself. An initiator must work through it.
type Quirk struct {
	Name string
	// CHAP means that the target must ask for the user CHAPUser, and that each initiator logs in with the user that
	// UserOf returns.
	CHAP bool
	// Moves means that the initiator learns of the portal behind the relay.
	Moves bool
	// ownUsers gives each initiator a user of its own.
	ownUsers bool
	filter   func(portal string) Filter
}

// The credentials of a target for quirks with CHAP.
const (
	CHAPUser     = "quorate"
	CHAPPassword = "a-long-password"
)

// The quirks.
var (
	// Pings sends a NOP-In that demands a response behind each R2T and after some responses (section 11.19).
	Pings = Quirk{Name: "pings", filter: pings}
	// OnlySolicitedData accepts no data of a write before it has asked for it, and pings too (sections 13.10, 13.11).
	OnlySolicitedData = Quirk{Name: "only-solicited-data", filter: onlySolicitedData}
	// SplitHeaders sends each header in several TCP segments.
	SplitHeaders = Quirk{Name: "split-headers", filter: func(string) Filter { return Filter{Piece: 13} }}
	// Redirects, RedirectsPermanently and RedirectsAfterCHAP send each login to another portal (section 11.13.5).
	Redirects            = Quirk{Name: "redirects", filter: redirects(1, securityStage)}
	RedirectsPermanently = Quirk{Name: "redirects-permanently", Moves: true, filter: redirects(2, securityStage)}
	RedirectsAfterCHAP   = Quirk{Name: "redirects-after-chap", CHAP: true, filter: redirects(1, operationalStage)}
	// UserForEachNode refuses a login under one initiator's name with another one's CHAP user, as LIO does with ACLs.
	UserForEachNode = Quirk{Name: "user-for-each-node", CHAP: true, ownUsers: true, filter: userForEachNode}

	Quirks = []Quirk{Pings, OnlySolicitedData, SplitHeaders, Redirects, RedirectsPermanently, RedirectsAfterCHAP, UserForEachNode}
)

// Before returns a portal that has the quirk, and leads to the given one. The zero Quirk returns that portal.
func (q Quirk) Before(t testing.TB, portal string) string {
	t.Helper()
	if q.filter == nil {
		return portal
	}
	return Relay(t, portal, func() Filter { return q.filter(portal) })
}

// UserOf returns the CHAP user of an initiator.
func (q Quirk) UserOf(initiator string) string {
	if q.ownUsers {
		return ownUser(initiator)
	}
	return CHAPUser
}

func ownUser(initiator string) string { return initiator[strings.LastIndex(initiator, ":")+1:] }

func pings(string) Filter {
	const tag, everyResponses = 0x7777, 8
	responses := 0
	return Filter{
		ToTarget: func(p PDU) (forward, reply PDU) {
			if p.Opcode() == OpNopOut && p.Word(AtTransferTag) == tag {
				return nil, nil
			}
			return p, nil
		},
		ToInitiator: func(p PDU) PDU {
			if p.Opcode() == OpResponse {
				responses++
			}
			if p.Opcode() != OpR2T && (p.Opcode() != OpResponse || responses%everyResponses != 0) {
				return p
			}
			ping := p.Unsolicited(OpNopIn)
			ping.SetWord(AtTransferTag, tag)
			return append(p, ping...)
		},
	}
}

func onlySolicitedData(portal string) Filter {
	f := pings(portal)
	dropResponses := f.ToTarget
	f.ToTarget = func(p PDU) (forward, reply PDU) {
		if p.Opcode() == OpLogin {
			p = p.WithKey("ImmediateData", "No").WithKey("InitialR2T", "Yes")
		}
		return dropResponses(p)
	}
	return f
}

// Stages of a login (section 11.12.3).
const (
	securityStage    = 0
	operationalStage = 1
)

// redirects responds with a redirection to the first Login Request of a stage or a later one.
func redirects(detail, stage byte) func(string) Filter {
	return func(portal string) Filter {
		return Filter{ToTarget: func(p PDU) (forward, reply PDU) {
			if p.Opcode() != OpLogin || p[1]>>2&3 < stage {
				return p, nil
			}
			return nil, p.loginResponse(1, detail, "TargetAddress="+portal+",1\x00")
		}}
	}
}

func userForEachNode(string) Filter {
	initiator := ""
	return Filter{ToTarget: func(p PDU) (forward, reply PDU) {
		if p.Opcode() != OpLogin {
			return p, nil
		}
		if name := p.Key("InitiatorName"); name != "" {
			initiator = name
		}
		if user := p.Key("CHAP_N"); user != "" && user != ownUser(initiator) {
			return nil, p.loginResponse(2, 1, "") // authentication failure
		}
		return p.WithKey("CHAP_N", CHAPUser), nil
	}}
}

// Renamed returns a portal at which the target behind the given portal has another name, like the second port of an
// array that has one target for each port.
func Renamed(t testing.TB, portal, target, name string) string {
	t.Helper()
	return Relay(t, portal, func() Filter {
		return Filter{
			ToTarget: func(p PDU) (forward, reply PDU) {
				switch {
				case p.Opcode() != OpLogin || p.Key("TargetName") == "":
					return p, nil
				case p.Key("TargetName") != name:
					return nil, p.loginResponse(2, 3, "") // not found
				}
				return p.WithKey("TargetName", target), nil
			},
			ToInitiator: func(p PDU) PDU {
				if p.Opcode() == OpText { // without an address, the target is at the portal that was asked (appendix C)
					return p.WithData([]byte("TargetName=" + name + "\x00"))
				}
				return p
			},
		}
	})
}
