// Package zone loads time zones by their names, each once.
package zone

import (
	"sync"
	"time"
	_ "time/tzdata" // every node knows every zone, whatever its system has installed
)

var zones sync.Map

// Named implements cluster.Zones. It returns nil for an unknown time zone.
func Named(name string) *time.Location {
	z, known := zones.Load(name)
	if !known {
		loaded, err := time.LoadLocation(name)
		if err != nil || name == "Local" { // the local zone differs between nodes
			return nil
		}
		z, _ = zones.LoadOrStore(name, loaded)
	}
	return z.(*time.Location)
}
