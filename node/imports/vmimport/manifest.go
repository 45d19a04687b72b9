package vmimport

import (
	"bytes"
	"context"
	"crypto/md5"  //nolint:gosec // old manifests have it, and the comparison is against damage
	"crypto/sha1" //nolint:gosec // the algorithm of OVF 1
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm/foreign"
)

// hashesBySize are the algorithms of manifests by the length of their digests.
var hashesBySize = map[int]func() hash.Hash{
	md5.Size: md5.New, sha1.Size: sha1.New, sha256.Size: sha256.New, sha512.Size384: sha512.New384, sha512.Size: sha512.New,
}

// usedFile is a file of an appliance by its name in the description, with its chunks if it has any.
type usedFile struct {
	name   string
	pieces []piece
}

// checksum is the digest that the manifest has for the concatenation of some pieces.
type checksum struct {
	pieces []piece
	digest []byte
}

// manifest returns the digests in the manifest of an OVF descriptor, or nil. The manifest has the descriptor's name with the extension
// .mf (as mkova.sh of open-vmdk writes it).
func (i *importer) manifest() (digests map[string][]byte, name string, err error) {
	own := path.Base(i.from.descriptor.Name)
	if !strings.EqualFold(path.Ext(own), ".ovf") {
		return nil, "", nil
	}
	name = strings.TrimSuffix(own, path.Ext(own)) + ".mf"
	p, err := i.lookUp(name)
	for _, m := range i.from.members { // an archive has only one appliance, so any manifest is its own
		if base := path.Base(m.Name); err != nil && strings.EqualFold(path.Ext(base), ".mf") && !strings.HasPrefix(base, "._") {
			name = base
			p, err = i.lookUp(name)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	}
	var text []byte
	if err == nil && p.size > foreign.MaxText {
		err = catalog.TextTooLong.Err(foreign.MaxText)
	} else if err == nil {
		text, err = io.ReadAll(p.reader())
	}
	if err == nil {
		digests, err = foreign.ParseManifest(text)
	}
	if err != nil {
		return nil, "", rpcerr.Refused(catalog.ManifestUnreadable.Err(name, i.from.name, err))
	}
	return digests, name, nil
}

// checksums returns what the manifest says about the files that the import reads. It adds to res.Left what cannot be checked.
func (i *importer) checksums(res *apipb.VmImportResponse) (sums []checksum, err error) {
	if i.from == nil {
		return nil, nil
	}
	digests, manifest, err := i.manifest()
	if digests == nil {
		return nil, err
	}
	if _, err := i.lookUp(strings.TrimSuffix(manifest, path.Ext(manifest)) + ".cert"); err == nil {
		res.Left = append(res.Left, "the signature of the appliance, which is not checked")
	}
	add := func(name string, pieces ...piece) bool {
		for _, spelling := range spellings(name) {
			if digest := digests[strings.TrimPrefix(spelling, "./")]; hashesBySize[len(digest)] != nil {
				sums = append(sums, checksum{pieces, digest})
				return true
			}
		}
		return false
	}
	d := i.from.descriptor
	own := piece{i.from.name, i.from, d.Offset, d.Size}
	if i.from.members != nil {
		own.name = d.Name + " in " + own.name
	}
	add(path.Base(d.Name), own)
	for _, u := range i.used {
		listed := 0
		for n, p := range u.pieces {
			if add(chunkName(u.name, n), p) {
				listed++
			}
		}
		if next := chunkName(u.name, len(u.pieces)); listed > 0 && digests[next] != nil {
			return nil, rpcerr.Refused(catalog.ManifestFileMissing.Err(i.from.name, next))
		}
		if listed < len(u.pieces) && !add(u.name, u.pieces...) {
			res.Left = append(res.Left, fmt.Sprintf("the checksum of %s, which the manifest lacks: the disk is not checked", u.name))
		}
	}
	return sums, nil
}

// verify reads the files, and refuses one that differs from its checksum.
func verify(ctx context.Context, sums []checksum, progress func(done, total int64)) error {
	var done, total int64
	for _, sum := range sums {
		for _, p := range sum.pieces {
			total += p.size
		}
	}
	buf := make([]byte, 1<<20)
	for _, sum := range sums {
		h := hashesBySize[len(sum.digest)]()
		for _, p := range sum.pieces {
			for from, left := p.reader(), p.size; left > 0; {
				n, err := io.ReadFull(from, buf[:min(int64(len(buf)), left)])
				if err = errors.Join(err, ctx.Err()); err != nil {
					return catalog.ManifestComparisonFailed.Err(p.name, err)
				}
				h.Write(buf[:n])
				left, done = left-int64(n), done+int64(n)
				progress(done, total)
			}
		}
		if got := h.Sum(nil); !bytes.Equal(got, sum.digest) {
			return rpcerr.Refused(catalog.ManifestMismatch.Err(sum.pieces[0].name, fmt.Sprintf("%x", sum.digest), fmt.Sprintf("%x", got)))
		}
	}
	return nil
}
