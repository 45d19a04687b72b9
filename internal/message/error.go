package message

// Coded is an error that knows its text's code.
type Coded interface {
	error
	CodedText() Text
}

type codedError struct {
	text   Text
	causes []error
}

func (e *codedError) Error() string   { return e.text.english }
func (e *codedError) CodedText() Text { return e.text }
func (e *codedError) Unwrap() []error { return e.causes }

// Err returns an error with this text, which wraps the causes.
func (t Text) Err(causes ...error) error { return &codedError{t, causes} }

// rpcError is an error of a call. Its text begins with a status that users do not see, so rpcerr.TextOf looks into it.
type rpcError interface{ Message() string }

// OfError returns the text of an error, with the codes of the errors that it wraps.
func OfError(err error) Text {
	switch e := err.(type) { //nolint:errorlint // each level of the chain is handled by itself
	case nil:
		return Text{}
	case Coded:
		return e.CodedText()
	case rpcError:
	case interface{ Unwrap() error }:
		return withCauses(err, e.Unwrap())
	case interface{ Unwrap() []error }:
		return withCauses(err, e.Unwrap()...)
	}
	return Plain(err.Error())
}

func withCauses(err error, causes ...error) Text {
	text := Plain(err.Error())
	for _, cause := range causes {
		if inner := OfError(cause); inner.IsCoded() {
			text = text.Substitute(inner.english, inner)
		}
	}
	return text
}

// ErrorAbout returns err as a refusal of the given field of a request, or nil if err is nil.
func ErrorAbout(field string, err error) error {
	if err == nil {
		return nil
	}
	return OfError(err).About(field).Err(err)
}
