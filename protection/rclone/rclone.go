// Package rclone stores copies of restore points in an S3 bucket, using the program rclone. Remote implements
// the Archive of protection/store.
//
// clusterd calls it. It never deletes an object, so the bucket's key needs no delete permission.
//
// Caveats: the keys are passed in rclone's environment, because every user can read a command line. Files are
// passed as descriptors, so that rclone opens no path in a target.
package rclone

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"time"

	"quorate/host/system/child"
	"quorate/internal/secret"
)

// Remote is a directory in a bucket.
type Remote struct {
	// URL is s3://BUCKET or s3://BUCKET/FOLDER.
	URL string
	// Endpoint is the address of the server, as in https://s3.example.com; empty for Amazon's.
	Endpoint, Region     string
	AccessKey, SecretKey string
	// Rate is the transfer limit in bytes per second; 0 means no limit.
	Rate int64
}

// address matches a URL with a valid bucket name (Amazon S3 User Guide, "Bucket naming rules").
var address = regexp.MustCompile(`^(?i:s3)://([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(/[^\x00-\x1f]*)?$`)

// Validate checks the settings without contacting the server.
func (r Remote) Validate() error {
	switch {
	case !address.MatchString(strings.TrimSpace(r.URL)):
		return fmt.Errorf("%q is not the address of a bucket: write it as s3://BUCKET/FOLDER, with the bucket in small letters", r.URL)
	case strings.TrimSpace(r.AccessKey) == "" || strings.TrimSpace(r.SecretKey) == "":
		return fmt.Errorf("%s needs an access key and a secret key", r.URL)
	}
	return nil
}

// lastWords keeps the tail of a program's output.
type lastWords struct{ text []byte }

// Write implements io.Writer.
func (w *lastWords) Write(b []byte) (int, error) {
	const most = 1 << 10
	w.text = append(w.text, b...)
	w.text = w.text[max(0, len(w.text)-most):]
	return len(b), nil
}

// inherited are the variables of this process that rclone gets: its proxy and the CAs that it trusts (https://rclone.org/faq/,
// "Can I use rclone with an HTTP proxy?" and "Rclone gives x509: failed to load system roots and no roots provided error").
var inherited = []string{
	"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR", "RCLONE_CA_CERT",
}

// run calls rclone for one name (https://rclone.org/docs/#environment-variables, https://rclone.org/s3/).
func (r Remote) run(ctx context.Context, name string, in io.Reader, out io.Writer, args ...string) error {
	if err := r.Validate(); err != nil {
		return err
	}
	at := address.FindStringSubmatch(strings.TrimSpace(r.URL))
	args = append(args, "--config", os.DevNull, "--quiet", "--contimeout", "30s", "--timeout", "2m", "--retries", "1",
		"--low-level-retries", "3")
	if r.Rate > 0 {
		args = append(args, "--bwlimit", fmt.Sprint(r.Rate, "B"))
	}
	cmd := exec.CommandContext(ctx, "rclone", append(args, ":s3:"+at[1]+path.Join("/", at[2], name))...)
	provider := map[bool]string{true: "AWS", false: "Other"}[r.Endpoint == ""]
	cmd.Env = []string{
		"RCLONE_S3_PROVIDER=" + provider, "RCLONE_S3_ENDPOINT=" + strings.TrimSpace(r.Endpoint),
		"RCLONE_S3_REGION=" + cmp.Or(r.Region, "us-east-1"),
		"RCLONE_S3_ACCESS_KEY_ID=" + strings.TrimSpace(r.AccessKey), "RCLONE_S3_SECRET_ACCESS_KEY=" + strings.TrimSpace(r.SecretKey),
		"RCLONE_S3_NO_CHECK_BUCKET=true", "HOME=/nonexistent",
	}
	for _, name := range inherited {
		if value, set := os.LookupEnv(name); set {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	var said lastWords
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = &said
	cmd.WaitDelay = time.Second
	switch err := child.Run(cmd); {
	case err == nil:
		return nil
	case errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("%s needs the program rclone: install the package rclone", r.URL)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		text := secret.Remover([]string{strings.TrimSpace(r.SecretKey)}).Replace(string(said.text))
		return fmt.Errorf("rclone fails for %s: %w: %q", r.URL, err, strings.TrimSpace(text))
	}
}

// Indexes returns the subdirectories of folder that contain an index.json.
func (r Remote) Indexes(ctx context.Context, folder string) (names []string, err error) {
	var out bytes.Buffer
	if err := r.run(ctx, folder, nil, &out, "lsjson", "--recursive", "--files-only", "--no-modtime", "--no-mimetype", "--include",
		"/*/index.json"); err != nil {
		return nil, err
	}
	var files []struct{ Path string }
	if err := json.Unmarshal(out.Bytes(), &files); err != nil {
		return nil, fmt.Errorf("cannot parse rclone's list of %s: %w", r.URL, err)
	}
	for _, f := range files {
		names = append(names, path.Dir(f.Path))
	}
	return names, nil
}

// Put stores a file. With its size, rclone chooses parts that are large enough, and notices an early end.
//
// A bucket with Object Lock requires Content-MD5. rclone cannot compute that in advance for a stream that it sends in one
// request, but does for each part of a multipart upload, which a cutoff of 0 selects.
func (r Remote) Put(ctx context.Context, name string, from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 { // servers refuse an empty part; a short stream without a size is buffered, and has its checksum
		return r.run(ctx, name, from, nil, "rcat")
	}
	return r.run(ctx, name, from, nil, "rcat", "--s3-upload-cutoff", "0", "--size", fmt.Sprint(info.Size()))
}

// Get writes an object to a file. If there is none, the file stays empty.
func (r Remote) Get(ctx context.Context, name string, to *os.File) error {
	return r.run(ctx, name, nil, to, "cat")
}
