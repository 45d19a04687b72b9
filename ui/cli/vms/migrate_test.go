package vms

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestForecastWithoutAMeasurement(t *testing.T) {
	got := forecast(&apipb.MigrationCheckResponse{Vm: "web", From: "s1", To: "s2", Network: "Clients", Carriage: "1 stream", ExpectedMs: -1})
	if !strings.Contains(got, "could not be measured") || strings.Contains(got, "B/s") || strings.Contains(got, "changes faster") {
		t.Errorf("without a rate the forecast is %q, want that the network could not be measured, and no conclusion", got)
	}
}
