package kit

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"quorate/internal/webcert"
)

const (
	// maxFormWithFiles limits a form that carries files, in bytes. The largest is the backup of a large cluster's settings.
	maxFormWithFiles = 16 << 20
	// downloadTime is how long a job keeps the file that it has made, which may be large or secret.
	downloadTime = 15 * time.Minute
)

// HasFiles reports whether the form must be sent as multipart/form-data.
func (v *WizardView) HasFiles() bool {
	return slices.ContainsFunc(v.Secrets, func(f Field) bool { return f.Kind == "files" })
}

// parseForm reads a form, and puts the content of each file among its values. Only an administrator's may be larger than maxForm.
func parseForm(w http.ResponseWriter, r *http.Request, u User) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "multipart/form-data" || !(Page{User: u}).Administers() {
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		return r.ParseForm()
	}
	if err := r.ParseForm(); err != nil {
		return err
	}
	parts, err := r.MultipartReader()
	for err == nil {
		part, failure := parts.NextPart()
		if errors.Is(failure, io.EOF) {
			return nil
		} else if failure != nil {
			return failure
		}
		var value []byte
		value, err = io.ReadAll(part)
		r.Form.Add(part.FormName(), string(value))
	}
	return err
}

// Files returns the content of the files that were chosen in a field.
func (in Input) Files(name string) (files [][]byte) {
	for _, content := range in.All(name) {
		files = append(files, []byte(content))
	}
	return files
}

// Download is a file that a job has made for its user.
type Download struct {
	Name string
	Data []byte
}

func (j *job) dropSecrets() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.end.Download = nil
	if j.end.Secret {
		j.end.Listing = ""
	}
}

func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request, u User) {
	var file *Download
	if j := s.Jobs.Of(u, r.URL.Query().Get("id")); j != nil && j.Ended() && j.session == u.Session {
		j.mu.Lock()
		file = j.end.Download
		j.mu.Unlock()
	}
	if file == nil {
		http.Error(w, "this file is no longer kept: repeat the form", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.Name}))
	_, _ = w.Write(file.Data) // fails only if the browser has disconnected
}

// AuthorityField asks for the CA with which a server is verified.
var AuthorityField = Field{Name: "ca", Flag: "ca-file", Label: "Certificate of its CA", Hint: "Only if the CA is your own.", Kind: "files"}

// Authorities returns the certificates in the files of AuthorityField, as PEM.
func (in Input) Authorities() (string, error) {
	var all strings.Builder
	for _, file := range in.Files(AuthorityField.Name) {
		text, err := webcert.PEMOf(file)
		if err != nil {
			return "", err
		}
		all.WriteString(text)
	}
	return all.String(), nil
}
