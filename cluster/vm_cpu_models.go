package cluster

import (
	"slices"
)

// recentModelsFormat is the database format from which all nodes know recentModels.
const recentModelsFormat = 16

// recentModels are the CPU models that earlier versions do not have in migration.Models.
var recentModels = []string{
	"SierraForest-v1", "Icelake-Server-v3", "Icelake-Server-v5-noTSX", "SapphireRapids-noTSX", "GraniteRapids-noTSX",
	"EPYC-Rome-v4", "EPYC-Milan-v2", "EPYC-Turin",
}

// modelKnownIn reports whether every version that supports a database format knows a model of migration.Models.
func modelKnownIn(format uint32, model string) bool {
	return (format >= autoFormat || !slices.Contains(laterModels, model)) &&
		(format >= recentModelsFormat || !slices.Contains(recentModels, model))
}
