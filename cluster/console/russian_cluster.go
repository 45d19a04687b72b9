package console

// russianCluster holds the texts of the pages for the cluster as a whole.
var russianCluster = map[string]string{}
