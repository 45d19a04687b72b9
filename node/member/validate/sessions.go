package validate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

// checkSessions checks that each node can log in under the next node's iSCSI name. That is how a node ends the session
// of a failed one (RFC 7143 section 6.3.5), for whose data the target might otherwise wait. It changes nothing.
func (r *run) checkSessions(ctx context.Context, t tester) {
	c := &apipb.Check{
		Category: Storage, Name: "Sessions", Subject: t.lun.name(),
		Advice: "A fence is still safe, but may have to wait until the SAN has timed out the failed node's session. To avoid that, give all " +
			"nodes the same CHAP user, and do not tie their iSCSI names to their addresses.",
	}
	var refused []string
	tested := false
	for i, n := range t.lun.seen {
		next := t.lun.seen[(i+1)%len(t.lun.seen)]
		if next == n || !overISCSI(t.lun, n) || !overISCSI(t.lun, next) || next.desc.GetInitiator() == "" {
			continue
		}
		_, err := t.step(ctx, n, &apipb.ProbeLunRequest{Step: "log-in-as", Initiator: next.desc.Initiator})
		tested = true
		if fromTarget, ok := errors.AsType[targetError](err); ok {
			refused = append(refused, fmt.Sprintf("%s cannot log in under the iSCSI name of %s: %s", n.Name, next.Name, oneLine(fromTarget)))
		} else if err != nil {
			refused = append(refused, "the test could not be finished: "+oneLine(err))
		}
	}
	if tested {
		c.Result, c.Text = grade(Warning, refused, "a node can end the iSCSI session of a failed node")
		r.add(c)
	}
}

func overISCSI(l *lun, n *node) bool { return strings.HasPrefix(n.luns[l.id].Url, "iscsi://") }
