package catalog

// Events about the cluster as a whole.
var (
	NotifyAdded   = event("notify-added", info, "{target} gets notifications from now on")
	NotifyRemoved = event("notify-removed", info, "{notify} gets no more notifications")
	NotifyFailed  = event("notify-failed", warning,
		"notifications do not reach {target}, and are sent again until they do: {now}")
	NotifyRestored  = event("notify-restored", info, "notifications reach {target} again")
	ClusterUpgraded = event("cluster-upgraded", info,
		"the database now has format {format}, it had {from}: nodes that do not support it can no longer join")
)

// Refusals about the cluster as a whole.
var (
	CommandWithoutKind     = phrase("command-without-kind", "command {id} has no kind")
	NotifyTargetIncomplete = phrase("notify-target-incomplete", "a notification target needs either a mail server or a webhook")
	TooManyNotifyTargets   = phrase("too-many-notify-targets",
		"there are {count} notification targets, which is the limit: remove one with `{action}`",
		"notify remove")
	ReplicaWithoutDatabase = phrase("replica-without-database", "this replica has not received the database yet")
	StaleTerm              = phrase("stale-term",
		"the command is from the leader of term {term}, but the current term is {term2}")
	StaleEpoch           = phrase("stale-epoch", "{what} is at epoch {have}, but the command is from epoch {want}")
	FormatNeverReleased  = phrase("format-never-released", "no release had this format: create the cluster again")
	UpgradeThisNode      = phrase("upgrade-this-node", "upgrade this node")
	FormatAlreadyReached = phrase("format-already-reached", "the database already has format {from}")
	NodeTooOldForFormat  = phrase("node-too-old-for-format",
		"node {node} has version {version}, which supports format {format_of_node} of the database at most, not {format}: "+
			"upgrade it first, or evict it")
	NameLength = refusalOf("name", "name-length",
		"the name of a {what} has 1 to {max_name} characters, {name:q} has {count}")
	NameCharacters = refusalOf("name", "name-characters",
		"the name of a {what} must begin with a letter or digit and contain only letters, digits, '-', '_' and '.': {name:q} does not")
	NameInvalid         = refusalOf("name", "name-invalid", "{name:q} cannot be the name of a {what}: {cause}")
	NameExists          = refusalOf("name", "name-exists", "a {what} named {other} already exists")
	ResourceNameTooLong = refusalOf("name", "resource-name-too-long",
		"the name of a resource has {max_resource_bytes} bytes at most, {name:q} has {count}")
	NamedTwice             = phrase("named-twice", "{name} is named twice")
	NameAmbiguous          = phrase("name-ambiguous", "{text:q} could be any of {same}: write it exactly as it is")
	NameInvisibleCharacter = phrase("name-invisible-character",
		"the name {text} of a {words} contains the invisible character {number}: type it again")
	LabelEmpty   = phrase("label-empty", "it is empty")
	LabelTooLong = phrase("label-too-long",
		"it has {number} characters in {count} bytes; at most {max_label} characters in {max_label_bytes} bytes are allowed")
	LabelSpaces         = phrase("label-spaces", "it ends with a space, or has two spaces in a row")
	LabelFirstCharacter = phrase("label-first-character", "it begins with {number} instead of a letter, a digit or '_'")
	LabelCharacter      = phrase("label-character",
		"it contains {number}; allowed are letters and digits of any script, spaces, and - _ . ( ) +")
)

// Reasons and other parts of sentences about the cluster as a whole.
var (
	FencedExcept       = phrase("fenced-except", "{reason}; it is fenced except on {without}, whose LUN no node can reach")
	OwnerIsDown        = phrase("owner-is-down", "its owner is down")
	NotStarted         = phrase("not-started", "not started: {held}")
	DetailNotStarted   = phrase("detail-not-started", "{detail}; not started: {held}")
	NounTarget         = phrase("noun-target", "target")
	NoSuchNotifyTarget = phrase("no-such-notify-target", "there is no target {notify:q}: see `{action}`", "notify list")
	NotifyProgress     = phrase("notify-progress", "the progress of {target}")
	OneNode            = phrase("one-node", "one node")
	NeedsNewerFormat   = phrase("needs-newer-format",
		"this needs format {need} of the database, which has format {format}: run `{action}` when all nodes have a version that "+
			"supports it (`{action2}` names the others)",
		"cluster upgrade", "cluster show")
	TwoClauses       = phrase("two-clauses", "{first}; {second}")
	NounResourceOf   = phrase("noun-resource-of", "resource of {vm}")
	EntryNotACommand = phrase("entry-not-a-command", "entry {index} is not a command: {cause}")
)
