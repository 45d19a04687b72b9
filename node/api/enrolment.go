package api

import (
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/link/peer"
)

var _ apipbconnect.EnrolmentServiceHandler = (*peer.Enrolment)(nil)
