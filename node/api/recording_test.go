package api

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/access"
	"quorate/cluster/access/accesspb"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/api/dryrun"
)

// TestEveryCallIsRecordedOrDeclared checks the option `effect` of each call against who may make it.
func TestEveryCallIsRecordedOrDeclared(t *testing.T) {
	// Readers may change only their own access.
	changesOfReaders := []protoreflect.Name{"OwnPasswordSet", "OwnSecondFactorSet", "SessionEnd", "UserRenew", "ConsoleLogin"}
	// These only read, although readers may not make them.
	privilegedReads := []protoreflect.Name{
		"RehearsalList", "RehearsalShow", "RehearsalScreenshot", "TokenList", "BackupFileList", "BackupFileVersions",
		"Challenge", "DirectoryLookup", "DirectoryCheck", "SanDiscover", "Reach", "Survey", "Standing", "Migrations", "Load", "StorageProgress",
		"MigrationFacts", "CheckMove", "BackupProgress", "BalanceTest", "CheckpointRevertCheck", "VmScreenshot", "UploadList", "RecordCopy",
		"HistoryList", "HistoryFetch", "ServersInspect", "UpsTry", "NetworkPlanCheck", "NetworkSurvey", "NetworkProbe",
		"ReplicaFailoverCheck", "EstateSourceReach", "EstateShow", "EstateList", "EstateCheck", "EstateRequests", "ProbeUnit", "ImportRead",
	}
	others := map[protoreflect.Name]apipb.Effect{
		"Open": apipb.Effect_STEP, "UploadWrite": apipb.Effect_STEP, "ImageUploadWrite": apipb.Effect_STEP, "Login": apipb.Effect_SIGN_IN,
	}
	services := apipb.File_cluster_api_apipb_api_proto.Services()
	for i := range services.Len() {
		for calls, j := services.Get(i).Methods(), 0; j < calls.Len(); j++ {
			call := calls.Get(j)
			allowed, want := proto.GetExtension(call.Options(), accesspb.E_Allow).(*accesspb.Callers), others[call.Name()]
			if allowed.Reader && !slices.Contains(changesOfReaders, call.Name()) || slices.Contains(privilegedReads, call.Name()) {
				want = apipb.Effect_READS
			}
			if got := proto.GetExtension(call.Options(), apipb.E_Effect).(apipb.Effect); got != want {
				t.Errorf("%s has the effect %v, want %v: give a call that only reads `option (effect) = READS`, or list it here",
					call.Name(), got, want)
			}
			recorded := want == apipb.Effect_EFFECT_UNSPECIFIED
			if recorded && allowed.Anyone {
				t.Errorf("strangers may call %s, but only the calls of users are recorded", call.Name())
			}
			if isRecorded(call, access.Caller{Role: access.Root}, nil) != recorded || isRecorded(call, access.Caller{Role: access.Node}, nil) {
				t.Errorf("%s: want recorded = %v for root, and never for a node that forwards it", call.Name(), recorded)
			}
		}
	}
}

func TestReadingTheLimitsOfMigrationsIsNotRecorded(t *testing.T) {
	call := dryrun.CallAt(apipbconnect.ClusterServiceMigrationSetProcedure)
	for request, want := range map[*apipb.MigrationSetRequest]bool{
		{}:                                   false,
		{Options: &apipb.MigrationOptions{}}: false,
		{Out: new(uint32(0))}:                true,
		{Options: &apipb.MigrationOptions{Streams: new(uint32(0))}}: true,
	} {
		if got := isRecorded(call, access.Caller{Role: access.Root}, request); got != want {
			t.Errorf("MigrationSet{%v} is recorded: %v, want %v", request, got, want)
		}
	}
}
