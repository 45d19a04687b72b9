package console

// russianVM holds the texts of the pages for VMs.
var russianVM = map[string]string{}
