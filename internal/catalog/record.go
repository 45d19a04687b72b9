package catalog

// Events about the record.
var (
	RecordSet     = event("record-set", info, "the record keeps entries for {days} days, in at most {size:size} on each node")
	SyslogSet     = event("syslog-set", info, "the record is sent to the syslog server {server}")
	SyslogRemoved = event("syslog-removed", info, "the record is no longer sent to the syslog server {server}")
)

// Refusals about the record.
var (
	RecordKeepRange = refusalOf("keep", "record-keep-range", "the record cannot keep entries for {days} days: use 1 to {most} days")
	RecordSizeRange = refusalOf("size", "record-size-range", "the record cannot be limited to {size:size}: use {least:size} to {most:size}")
	RecordUnchanged = phrase("record-unchanged", "no setting of the record was given: use --keep or --size")
	RecordTypeWrong = refusalOf("type", "record-type-wrong", "{type:q} is not a type of entry: use call, sign-in, sign-out or event")
	RecordSpanEmpty = refusalOf("until", "record-span-empty", "the search ends before it begins: give an end that is after the start")

	RecordPositionInvalid = phrase("record-position-invalid", "{position:q} is not the position of an entry: begin the search again")
	RecordNotLoaded       = phrase("record-not-loaded", "this node has not read its record yet: try again, or ask another node")
	RecordDiskHangs       = phrase("record-disk-hangs", "the system disk does not respond")

	NoSyslog             = phrase("no-syslog", "no syslog server is set: run `{action}`", "record syslog set SERVER")
	SyslogOnlyTLS        = phrase("syslog-only-tls", "the record is sent only over TLS, and not over {scheme:q}: give HOST or HOST:PORT")
	SyslogAddressInvalid = phrase("syslog-address-invalid", "{address:q} is not a server: give HOST or HOST:PORT, as in logs.example.com:6514")

	SyslogFingerprintInvalid = refusalOf("fingerprint", "syslog-fingerprint-invalid",
		"{fingerprint:q} is not a fingerprint: give the 64 hexadecimal digits of SHA-256, or the 40 of SHA-1")
	SyslogCAAndFingerprint = refusalOf("fingerprint", "syslog-ca-and-fingerprint", "give either a CA or a fingerprint, not both")
	SyslogCAInvalid        = refusalOf("ca-file", "syslog-ca-invalid", "the CA is not a certificate: give one in PEM")
	SyslogClientInvalid    = refusalOf("cert-file", "syslog-client-invalid",
		"the client certificate cannot be used: give it and its unencrypted key in PEM ({cause})")
	SyslogTestFailed = phrase("syslog-test-failed",
		"{server} did not take a test message, so nothing was changed: {cause}. To set it anyway, use --force")
)

// Reasons for which a syslog server does not take messages.
var (
	SyslogOtherFingerprint = phrase("syslog-other-fingerprint", "the server's certificate has another fingerprint, {fingerprint}")
	SyslogSilent           = phrase("syslog-silent", "the server does not respond")
	SyslogClosed           = phrase("syslog-closed",
		"the server closed the connection early; it may need a client certificate that it trusts ({cause})")
)
