package hardware

import (
	"cmp"
	"context"
)

// correctedErrorLimit is the number of corrected errors since boot from which a DIMM is reported. Healthy memory has occasional
// errors, whereas a defective cell causes one on every access.
const correctedErrorLimit = 100

// Memory reports each DIMM for which EDAC has counted an uncorrected error, which is severe, or at least 100 corrected errors.
// The counters start at 0 when the server boots.
func (s Server) Memory(ctx context.Context) (Result, error) {
	return s.runCheck(ctx, "memory", func(context.Context) (Result, error) {
		root := s.path("/sys/devices/system/edac/mc")
		controllers, err := listNames(root, "mc")
		result := Result{Present: len(controllers) > 0}
		for _, controller := range controllers {
			result.Findings = append(result.Findings, controllerFindings(root+"/"+controller, controller)...)
		}
		return result, err
	})
}

// controllerFindings reads the attributes of Linux's drivers/edac/edac_mc_sysfs.c. Errors that the driver cannot attribute to a
// DIMM are reported for the controller. The totals are read first, so that a concurrent error does not appear unattributed.
func controllerFindings(dir, controller string) []Finding {
	otherCorrected := readNumber(dir, "ce_count")
	otherUncorrected := readNumber(dir, "ue_count")
	dimms, _ := listNames(dir, "dimm")
	ranks, _ := listNames(dir, "rank") // some controllers count per rank instead
	var findings []Finding
	for _, module := range append(dimms, ranks...) {
		corrected := readNumber(dir, module, "dimm_ce_count")
		uncorrected := readNumber(dir, module, "dimm_ue_count")
		otherCorrected -= corrected
		otherUncorrected -= uncorrected
		label := cmp.Or(readText(dir, module, "dimm_label"), module)
		findings = append(findings, memoryFindings(controller+" "+label, corrected, uncorrected)...)
	}
	return append(findings, memoryFindings(controller, otherCorrected, otherUncorrected)...)
}

func memoryFindings(part string, corrected, uncorrected int64) []Finding {
	switch {
	case uncorrected > 0:
		return []Finding{{Kind: MemoryErrors, Part: part, Detail: "uncorrected errors", Severe: true}}
	case corrected >= correctedErrorLimit:
		return []Finding{{Kind: MemoryErrors, Part: part, Detail: "corrected errors"}}
	}
	return nil
}
