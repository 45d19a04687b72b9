package catalog

// Tokens, and the API's door for scripts.
var (
	NounCall  = phrase("noun-call", "call of the API")
	NounToken = phrase("noun-token", "token")

	TokenAdded   = event("token.added", info, "the token {name} was made, with the role {grants}")
	TokenRevoked = event("token.revoked", info, "the token {name} was revoked")

	TokenExists      = refusalOf("name", "token-exists", "there is a token {name:q} already: revoke it, or choose another name")
	NoSuchToken      = refusalOf("name", "no-such-token", "there is no token {name:q}: see `{action}`", "token list")
	TooManyTokens    = phrase("too-many-tokens", "a cluster has at most {most} tokens: revoke those that have expired")
	TokenLifetime    = refusalOf("expires", "token-lifetime", "a token lasts for at most five years: give a time such as 90d")
	TokenWithoutRole = refusalOf("role", "token-without-role", "a token needs a role: reader, operator or admin")
	TokenNeeded      = phrase("token-needed",
		"send a token in the header `Authorization: Bearer TOKEN`: an administrator makes one in the console")
	TokenUnknown       = phrase("token-unknown", "this token is unknown, or was revoked: ask an administrator for a new one")
	TokenExpired       = phrase("token-expired", "the token {name} expired on {time}: ask an administrator for a new one")
	TokenMakesNoUsers  = phrase("token-makes-no-users", "a token cannot change users, tokens or sessions: sign in as a user")
	TokenRunsNoCommand = phrase("token-runs-no-command", "a token installs packages or an image, and runs no command: leave the command out")

	UnknownField      = phrase("unknown-field", "{call} has no field {name:q}: its fields are {fields}")
	MisspeltField     = phrase("misspelt-field", "{call} has no field {name:q}: the nearest is {nearest:q}")
	CallNotPlain      = phrase("call-not-plain", "{call} transfers a stream of data: use a client for Connect or gRPC")
	TooManyResponses  = phrase("too-many-responses", "the response is too long: narrow the request, and do not follow")
	DidNotMove        = phrase("did-not-move", "the VM has not moved: {cause}")
	DrainWasCancelled = phrase("drain-was-cancelled", "the drain of {node} was cancelled")
	NotAllReturned    = phrase("not-all-returned", "{node} is in service, but these have not returned to it: {names}; see `{action}`",
		"events")
	BackupNotDone = phrase("backup-not-done", "the backup of {vm} has not succeeded: {cause}")
)
