package backupjob

import (
	"encoding/json"
	"strconv"

	"quorate/protection"
)

// These labels say whose VM a restore point is of. They can be read without the key of an encrypted one.
const (
	labelTenure = "tenure" // see cluster.TenureOf
	labelTags   = "tags"   // a JSON array
)

func labelOwner(labels map[string]string, tenure int64, tags []string) {
	if tenure == 0 {
		return
	}
	list, _ := json.Marshal(append([]string{}, tags...)) // marshaling strings cannot fail
	labels[labelTenure] = strconv.FormatInt(tenure, 10)
	labels[labelTags] = string(list)
}

// OwnerOf returns the tenure and the tags that a VM had when a restore point was made. The tenure is 0 for the restore points of
// earlier versions, which record neither.
func OwnerOf(p protection.Point) (tenure int64, tags []string) {
	tenure, err := strconv.ParseInt(p.Labels[labelTenure], 10, 64)
	if err != nil || json.Unmarshal([]byte(p.Labels[labelTags]), &tags) != nil {
		return 0, nil
	}
	return tenure, tags
}
