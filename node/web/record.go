package web

import (
	"fmt"
	"net/http"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/node/observe/record"
)

// addToRecord records a sign-in or a sign-out that neither the API nor package signin sees. user has caused it for the user whose.
func (c *Console) addToRecord(r *http.Request, entryType, action, user, whose string, failure error) {
	if c.Record == nil {
		return
	}
	e := &apipb.RecordEntry{
		Type: entryType, Action: action, User: user, Via: record.ViaConsole, Address: record.HostOf(r.RemoteAddr), Outcome: record.OK,
	}
	if whose != "" {
		e.Objects = []*apipb.ObjectInfo{{Kind: record.KindUser, Name: fmt.Sprintf("%.256s", whose)}}
	}
	if failure != nil {
		e.Outcome = record.Refused
		record.SetText(e, message.OfError(failure), nil)
	}
	c.Record.Add(e)
}
