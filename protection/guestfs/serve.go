package guestfs

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"quorate/protection"
)

// item is an entry of a folder. Its details cost a read of the disk, and so are loaded on demand.
type item struct {
	name     string
	isFolder bool
	load     func() (file, error)
}

// file has children if it is a folder, and else open, unless it has an obstacle. The caller sets its path.
type file struct {
	Entry
	// id is the same for two names of one folder. It is 0 if the file system does not tell.
	id       int64
	children func() ([]item, error)
	open     func() (io.Reader, error)
}

// maxDepth ends the walk through folders that contain themselves. Windows' paths are far shorter.
const maxDepth = 200

// errEnough ends a walk.
var errEnough = errors.New("the limit is reached")

// server is the confined process.
type server struct {
	in     *bufio.Reader
	out    *bufio.Writer
	buffer []byte
	seen   map[int64]bool
}

func serve(in io.Reader, out io.Writer) {
	s := &server{in: bufio.NewReader(in), out: bufio.NewWriterSize(out, 64<<10), buffer: make([]byte, maxFrame), seen: map[int64]bool{}}
	var r request
	if _, text, err := readFrame(s.in, s.buffer); err != nil || json.Unmarshal(text, &r) != nil {
		return
	}
	for i := range r.Disks {
		r.Disks[i].Content = &remoteDisk{server: s, number: int64(i), size: r.Disks[i].Size}
	}
	err := s.respond(r)
	end := ending{HasMore: errors.Is(err, errEnough), IsMissing: errors.Is(err, ErrNotFound)}
	if err != nil && !end.HasMore && !end.IsMissing && !errors.As(err, &end.Obstacle) {
		end.Obstacle = &ObstacleError{r.Path, damaged}
	}
	s.send(frameEnd, end)
}

// send exits if the parent has gone.
func (s *server) send(kind byte, value any) {
	text, err := json.Marshal(value)
	if errors.Join(err, writeFrame(s.out, kind, text), s.out.Flush()) != nil {
		os.Exit(1)
	}
}

// guarded turns the panic of a parser into an error.
func guarded[T any](do func() (T, error)) (result T, err error) {
	defer func() {
		if recover() != nil {
			err = errFormat
		}
	}()
	return do()
}

var errFormat = errors.New("the file system does not follow its format")

// cleanName returns a name that is valid in a path, where a backslash separates names too.
var cleanName = strings.NewReplacer("/", "\ufffd", `\`, "\ufffd").Replace

func (it item) in(folder file) file {
	f, err := guarded(it.load)
	if err != nil || f.Size < 0 || f.Size > protection.MaxDiskSize {
		f = file{IsFolder: it.isFolder, Obstacle: damaged}
	}
	if f.Modified.Year() < 1 || f.Modified.Year() > 9999 { // JSON has no other years
		f.Modified = Entry{}.Modified
	}
	f.Path = path.Join(folder.Path, it.name)
	return f
}

func (f file) items() ([]item, error) {
	if f.Obstacle != "" {
		return nil, &ObstacleError{f.Path, f.Obstacle}
	} else if !f.IsFolder {
		return nil, ErrNotFound
	}
	all, err := guarded(f.children)
	if err != nil {
		return nil, &ObstacleError{f.Path, damaged}
	}
	for i := range all {
		all[i].name = cleanName(strings.ToValidUTF8(all[i].name, "\ufffd"))
	}
	return slices.DeleteFunc(all, func(it item) bool { return it.name == "" || it.name == "." || it.name == ".." }), nil
}

func resolve(disks []Disk, named string) (file, error) {
	f := file{IsFolder: true, children: func() ([]item, error) { return drivesOf(disks), nil }}
	for name := range strings.FieldsFuncSeq(named, func(r rune) bool { return r == '/' || r == '\\' }) {
		all, err := f.items()
		if err != nil {
			return f, err
		}
		at := slices.IndexFunc(all, func(it item) bool { return it.name == name })
		if at < 0 {
			at = slices.IndexFunc(all, func(it item) bool { return strings.EqualFold(it.name, name) })
		}
		if at < 0 {
			return f, ErrNotFound
		}
		f = all[at].in(f)
	}
	return f, nil
}

func (s *server) respond(r request) error {
	f, err := resolve(r.Disks, r.Path)
	switch {
	case err != nil:
		return err
	case r.Operation == opStat, r.Operation == opList && !f.IsFolder:
		s.send(frameEntry, f.Entry)
		return nil
	case f.Obstacle != "":
		return &ObstacleError{f.Path, f.Obstacle}
	case r.Operation == opList:
		return s.list(f, r.From, r.Limit)
	case r.Operation == opFind:
		return s.find(f, namePattern(r.Name), &r.Limit, 0)
	}
	return s.read(f, 0)
}

func (s *server) list(folder file, from, limit int) error {
	all, err := folder.items()
	keys := make(map[string]string, len(all))
	for _, it := range all {
		keys[it.name] = strings.ToLower(it.name)
		if it.isFolder {
			keys[it.name] = "\x00" + keys[it.name]
		}
	}
	slices.SortFunc(all, func(a, b item) int {
		return cmp.Or(cmp.Compare(keys[a.name], keys[b.name]), cmp.Compare(a.name, b.name))
	})
	for i, it := range all[min(from, len(all)):] {
		if i == limit {
			return errEnough
		}
		s.send(frameEntry, it.in(folder).Entry)
	}
	return err
}

func namePattern(text string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(text)
	if strings.ContainsAny(text, "*?") {
		pattern = "^" + strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(pattern) + "$"
	}
	return regexp.MustCompile("(?is)" + pattern)
}

// enter returns the entries of a folder on a walk.
func (s *server) enter(folder file, depth int) ([]item, error) {
	if folder.System != "" { // IDs are those of one drive
		clear(s.seen)
	}
	if depth > maxDepth || folder.id != 0 && s.seen[folder.id] {
		return nil, &ObstacleError{folder.Path, damaged}
	}
	s.seen[folder.id] = true
	return folder.items()
}

// find also reports each drive and folder that it could not search.
func (s *server) find(folder file, name *regexp.Regexp, left *int, depth int) error {
	report := func(e Entry) error {
		if *left--; *left < 0 {
			return errEnough
		}
		s.send(frameEntry, e)
		return nil
	}
	all, err := s.enter(folder, depth)
	if obstacle, is := errors.AsType[*ObstacleError](err); is {
		folder.Obstacle = obstacle.Obstacle
		return report(folder.Entry)
	}
	for _, it := range all {
		matches := name.MatchString(it.name)
		if !matches && !it.isFolder {
			continue
		}
		f := it.in(folder)
		if matches {
			err = report(f.Entry)
		}
		if err == nil && f.IsFolder && f.Obstacle != link && f.Obstacle != unknownSystem {
			err = s.find(f, name, left, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// read sends a file or a folder. What cannot be opened below the first one is sent with its obstacle.
func (s *server) read(f file, depth int) (err error) {
	var all []item
	var content io.Reader
	if f.IsFolder {
		all, err = s.enter(f, depth)
	} else if f.Obstacle == "" {
		content, err = guarded(f.open)
	}
	if err != nil {
		f.Obstacle = cmp.Or(f.Obstacle, damaged)
		if depth == 0 {
			return &ObstacleError{f.Path, f.Obstacle}
		}
	}
	s.send(frameEntry, f.Entry)
	for left := f.Size; f.Obstacle == "" && !f.IsFolder && left > 0; left -= maxFrame {
		data := s.buffer[:min(left, maxFrame)]
		if _, err := guarded(func() (int, error) { return io.ReadFull(content, data) }); err != nil {
			return &ObstacleError{f.Path, damaged}
		}
		if err := writeFrame(s.out, frameData, data); err != nil {
			return err
		}
	}
	for _, it := range all {
		if err := s.read(it.in(f), depth+1); err != nil {
			return err
		}
	}
	return nil
}
