package console

// russianAccount holds the texts of the pages for users and signing in.
var russianAccount = map[string]string{}
