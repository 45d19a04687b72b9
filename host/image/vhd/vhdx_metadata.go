package vhd

import (
	"slices"
	"uuid"
)

// The known items (2.6.2), and the only type of parent locator (2.6.2.6.3).
var (
	parametersItem     = uuid.MustParse("CAA16737-FA36-4D43-B3B6-33F0AA44E76B")
	sizeItem           = uuid.MustParse("2FA54224-CD1B-4876-B211-5DBED83BF4B8")
	diskIDItem         = uuid.MustParse("BECA12AB-B2E6-4523-93EF-C309E000C746")
	logicalSectorItem  = uuid.MustParse("8141BF1D-A96F-4709-BA47-F233A8FAAB5F")
	physicalSectorItem = uuid.MustParse("CDA348C7-445D-4471-9CC9-E9885251C556")
	locatorItem        = uuid.MustParse("A8D35F2D-B30B-454D-ABF7-D3D84834AB0C")
	vhdxLocator        = uuid.MustParse("B04AEFB7-D19E-4A81-B789-25B8E9445913")
)

// leastItemSizes has the known items, with the bytes that every file must have of each.
var leastItemSizes = map[uuid.UUID]int{
	parametersItem: 8, sizeItem: 8, logicalSectorItem: 4, physicalSectorItem: 4, diskIDItem: 0, locatorItem: 0,
}

// readItems returns the known items of the metadata table (2.6.1).
func (f *File) readItems(region Extent) (map[uuid.UUID][]byte, error) {
	const isUser, isRequired = 1, 4
	header, err := read(f.content, region.Offset, tableEntrySize)
	if err != nil {
		return nil, err
	}
	count := int64(little.Uint16(header[10:]))
	if string(header[:8]) != "metadata" || count > maxTableEntries {
		return nil, damaged("it has no metadata table")
	}
	entries, err := read(f.content, region.Offset+tableEntrySize, count*tableEntrySize)
	if err != nil {
		return nil, err
	}
	items := map[uuid.UUID][]byte{}
	for e := range slices.Chunk(entries, tableEntrySize) {
		id := guidAt(e)
		if _, known := leastItemSizes[id]; !known || e[24]&isUser != 0 {
			if e[24]&isRequired != 0 {
				return nil, damaged("it requires the unknown metadata %s", id)
			}
			continue
		}
		item := Extent{int64(little.Uint32(e[16:])), int64(little.Uint32(e[20:]))}
		if item.Length > mib || item.end() > region.Length || items[id] != nil {
			return nil, damaged("its metadata %s is repeated, or outside its region", id)
		}
		if items[id], err = read(f.content, region.Offset+item.Offset, item.Length); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// readMetadata reads the sizes and the parent (2.6.2.1 to 2.6.2.5).
func (f *File) readMetadata(region Extent) error {
	const hasParent = 2
	items, err := f.readItems(region)
	if err != nil {
		return err
	}
	for id, least := range leastItemSizes {
		if len(items[id]) < least {
			return damaged("its metadata lacks a size")
		}
	}
	f.blockSize = int64(little.Uint32(items[parametersItem]))
	f.Size = bounded(little.Uint64(items[sizeItem]))
	f.LogicalSector = int(little.Uint32(items[logicalSectorItem]))
	f.PhysicalSector = int(little.Uint32(items[physicalSectorItem]))
	isSector := func(n int) bool { return n == 512 || n == 4096 }
	switch {
	case !isPowerOfTwo(f.blockSize) || f.blockSize < mib || f.blockSize > 256*mib:
		return damaged("its blocks have %d bytes", f.blockSize)
	case !isSector(f.LogicalSector) || !isSector(f.PhysicalSector):
		return damaged("its sectors have %d and %d bytes", f.LogicalSector, f.PhysicalSector)
	case f.Size == 0 || f.Size > maxDiskSize || f.Size%int64(f.LogicalSector) != 0:
		return damaged("its disk has %d bytes", f.Size)
	case items[parametersItem][4]&hasParent != 0:
		return f.parseLocator(items[locatorItem])
	}
	return nil
}

// parseLocator reads the identity and the paths of the parent (2.6.2.6).
func (f *File) parseLocator(item []byte) error {
	const headerSize, entrySize, maxKeys = 20, 12, 64
	if len(item) < headerSize || guidAt(item) != vhdxLocator {
		return damaged("it has a parent, but no locator of a VHDX")
	}
	count := int(little.Uint16(item[18:]))
	if count > maxKeys || headerSize+count*entrySize > len(item) {
		return damaged("its parent locator has %d keys", count)
	}
	text := func(offset, length []byte) string {
		e := Extent{int64(little.Uint32(offset)), int64(little.Uint16(length))}
		if e.end() > int64(len(item)) {
			return ""
		}
		return fromUTF16(item[e.Offset:e.end()], little)
	}
	values := map[string]string{}
	for e := range slices.Chunk(item[headerSize:][:count*entrySize], entrySize) {
		values[text(e, e[8:])] = text(e[4:], e[10:])
	}
	if id, err := uuid.Parse(values["parent_linkage"]); err == nil {
		f.parentIDs = append(f.parentIDs, id)
	}
	// A merge sets the second ID (note 12 of appendix A). Otherwise Hyper-V writes zeros.
	if id, err := uuid.Parse(values["parent_linkage2"]); err == nil && id != uuid.Nil() {
		f.parentIDs = append(f.parentIDs, id)
	}
	for _, key := range []string{"relative_path", "volume_path", "absolute_win32_path"} {
		if values[key] != "" {
			f.ParentPaths = append(f.ParentPaths, values[key])
		}
	}
	if f.parentIDs == nil || f.ParentPaths == nil {
		return damaged("it does not name its parent")
	}
	return nil
}
