package catalog

// Events about users, roles, quotas and certificates.
var (
	UserAdded        = event("user-added", info, "the local user {user} was added with the role {role}")
	UserSet          = event("user-set", info, "the user {user} {changes}")
	UserRemoved      = event("user-removed", info, "the user {user} was removed")
	RecoveryCodeUsed = event("recovery-code-used", warning, "{user} signed in with a recovery code, and has {count} left")
	UserLocked       = event("user-locked", warning,
		"the second factor of {user} is locked after {max_wrong_codes} wrong codes in a row, so somebody else may know the "+
			"password: have it changed, and run `{action}`",
		"user set NAME --unlock")
	QuotaSet                 = event("quota-set", info, "the quota of the tag {tag} was set")
	QuotaRemoved             = event("quota-removed", info, "the quota of the tag {tag} was removed")
	UserSignedOutAccessFiles = event("user-signed-out.access-files", info,
		"{revoked} of the access files of {user} stopped working on request")
	SignInPolicySet = event("sign-in-policy-set", info,
		"the lowest role that needs a second factor is now {user_role_word:word}, and the idle timeout of sessions is {idle_timeout}")
	AuthorityAdded       = event("authority-added", info, "a new certificate authority is trusted beside the previous one")
	AuthorityReplaced    = event("authority-replaced", info, "certificates from the previous CA are no longer valid")
	AdministratorRenewed = event("administrator-renewed", info,
		"{user} renewed the certificate for remote access to the cluster")
	AdministratorAdded   = event("administrator-added", info, "{user} got a certificate for remote access to the cluster")
	AdministratorRemoved = event("administrator-removed", info, "the certificates of {user} were revoked")
	DirectorySet         = event("directory-set", info, "the settings of the directory {directory} were changed")
	DirectoryAdded       = event("directory-added", info, "the directory {directory} was added")
	DirectoryRemoved     = event("directory-removed", info,
		"the directory {directory} was removed, and its users were signed out")
	DirectorySetRole = event("directory-set.role", info,
		"the group {directory_group} of the directory {directory} now has the role {role}")
	UserSignedOut = event("user-signed-out", info,
		"the sessions and access files of {user} were ended, because {reason}")
)

// Refusals about users, roles, quotas and certificates.
var (
	SessionsEnded            = phrase("sessions-ended", "the sessions of {user} were ended: sign in again")
	AccountCommandIncomplete = phrase("account-command-incomplete", "the command to add a local user is incomplete")
	UserExists               = refusalOf("name", "user-exists",
		"a user named {user} already exists: change it with `{action}`",
		"user set")
	UserHasAccessFile = refusalOf("name", "user-has-access-file",
		"{user} is a user with an access file: choose another name, or have root on a node run `{action}` first",
		"user revoke")
	TooManyUsers = phrase("too-many-users",
		"there are {max_accounts} local users, which is the limit: remove some with `{action}`",
		"user remove")
	FirstAdministratorNeedsRoot = phrase("first-administrator-needs-root",
		"only root on a node can set up the first local administrator: run `{action}` there",
		"user add NAME --role admin --ask-password")
	LastAdministrator = phrase("last-administrator",
		"{user} is the last local administrator: add another one first, or do this as root on a node")
	TooManyTagRoles = phrase("too-many-tag-roles",
		"{name} would have roles for more than {max_grants} tags: give the VMs a common tag")
	NoSuchAccount = phrase("no-such-account",
		"there is no user {name:q} who signs in with a password or through a directory: see `{action}`",
		"user list")
	UserChanged            = phrase("user-changed", "the user {user} was changed meanwhile: sign in again")
	UserManagedInDirectory = phrase("user-managed-in-directory",
		"the password and the groups of {user} are managed in the directory {directory}: root on a node gives roles to groups "+
			"with `{action}`",
		"directory grant")
	SignInCommandIncomplete = phrase("sign-in-command-incomplete", "the command to record a sign-in is incomplete")
	UserChangedInSignIn     = phrase("user-changed-in-sign-in", "the user {user} was changed during the sign-in")
	CodeAlreadyUsed         = phrase("code-already-used", "the code was already used")
	QuotaNeedsTag           = refusalOf("tag", "quota-needs-tag", "a quota needs a tag")
	TooManyQuotas           = phrase("too-many-quotas",
		"there are already {max_quotas} quotas, which is the limit: remove one with `{action}`",
		"quota remove")
	NoSuchQuota                 = phrase("no-such-quota", "the tag {tag:q} has no quota: see `{action}`", "quota list")
	ConsoleKeyMissing           = phrase("console-key-missing", "the command to set the key of the console has no key")
	AuthorityWithoutCertificate = phrase("authority-without-certificate", "the command to replace the CA has no certificate")
	AuthorityWithoutID          = phrase("authority-without-id", "the command to replace the CA has no CA ID")
	AuthorityBeingReplaced      = phrase("authority-being-replaced",
		"the CA is already being replaced: continue with `{action}`",
		"trust rotate")
	AuthorityNotNewest     = phrase("authority-not-newest", "CA {id} is not the newest")
	AuthorityNotPresented  = phrase("authority-not-presented", "the nodes do not present certificates from the new CA yet")
	GossipKeyDiffers       = phrase("gossip-key-differs", "generation {gossip} of the gossip key has another value")
	UserWithoutCertificate = phrase("user-without-certificate", "the command to add a user has no certificate")
	TooManyCertificates    = phrase("too-many-certificates",
		"{count} certificates of users are valid, which is the limit: revoke some with `{action}`",
		"user revoke")
	UserChangedTryAgain = phrase("user-changed-try-again", "the user {user} was changed during the sign-in: try again")
	UserHasPassword     = refusalOf("name", "user-has-password",
		"{user} signs in with a password, and gets an access file with `{action}`: choose another name",
		"login")
	UserHasOtherRole = phrase("user-has-other-role",
		"{user} has the role {role}: to give the user another one, revoke that first with `{action}`",
		"user revoke")
	NoSuchCertificate = phrase("no-such-certificate",
		"{user:q} has no valid certificate on record: see `{action}`",
		"user list")
	DirectoryKindAmbiguous = phrase("directory-kind-ambiguous", "a directory uses either LDAP or OpenID Connect")
	TooManyDirectories     = phrase("too-many-directories",
		"there are {max_user_directories} directories, which is the limit: remove one with `{action}`",
		"directory remove")
	GrantWithoutGroup      = phrase("grant-without-group", "the command to give a role has no group")
	TooManyDirectoryGroups = phrase("too-many-directory-groups",
		"{max_directory_groups} groups of {directory} have a role, which is the limit: use nested groups")
	NameOfOtherDirectoryUser = phrase("name-of-other-directory-user",
		"another user of the directory has signed in as {user} before: ask an administrator to run `{action}` for that name",
		"user remove")
	UserDisabled          = phrase("user-disabled", "{user} is disabled in this cluster: ask an administrator")
	UserChangedSinceCheck = phrase("user-changed-since-check", "the user {user} was changed since the check")
	AuthorityWithoutRoles = phrase("authority-without-roles",
		"the certificate authority is from a version in which every user was an administrator: run `{action}`, and then try again",
		"trust rotate")
	CertificateRevoked = phrase("certificate-revoked",
		"the certificate of {user} was revoked: get another with `{action}` as root on a node, or with `{action2}` if you have a password",
		"user add", "login")
)

// Reasons and other parts of sentences about users, roles, quotas and certificates.
var (
	NounUser                 = phrase("noun-user", "user")
	ChangeOfRole             = phrase("change-of-role", "now has the role {role}")
	ChangeOfPassword         = phrase("change-of-password", "has a new password")
	ChangeOfSecondFactor     = phrase("change-of-second-factor", "has a new second factor")
	RemovalOfSecondFactor    = phrase("removal-of-second-factor", "no longer has a second factor")
	ChangeUnlocked           = phrase("change-unlocked", "is unlocked")
	ChangeEnabled            = phrase("change-enabled", "is enabled")
	ChangeDisabled           = phrase("change-disabled", "is disabled")
	TheGossipKey             = phrase("the-gossip-key", "the gossip key")
	NoSuchDirectory          = phrase("no-such-directory", "there is no directory {directory:q}: see `{action}`", "directory list")
	NounDirectory            = phrase("noun-directory", "directory")
	UserLeftGroup            = phrase("user-left-group", "the user has left a group")
	NewRoleNeedsSecondFactor = phrase("new-role-needs-second-factor", "a new role of the user needs a second factor")
	ForTheTag                = phrase("for-the-tag", " for the tag {tag:q}")
	NoRole                   = phrase("no-role", "none")
	TargetProcessLost        = phrase("target-process-lost", "it crashed, was killed, or could not load the data")
)
