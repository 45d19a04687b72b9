package resources

import (
	"reflect"
	"strconv"
)

// AsOf returns a copy of the struct settings without the fields that nodes at the given database format would
// reject. The struct tag since, as in `since:"11"`, names the format that introduced a field. A field without
// the tag was in the first release.
func AsOf[T any](settings T, format uint32) T {
	clearNewerFields(reflect.ValueOf(&settings).Elem(), format)
	return settings
}

// clearNewerFields zeroes the fields introduced after format. Slices are copied first, because they may be
// shared.
func clearNewerFields(v reflect.Value, format uint32) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if since, _ := SinceOf(v.Type().Field(i)); since > format {
				v.Field(i).SetZero()
				continue
			}
			clearNewerFields(v.Field(i), format)
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct && !v.IsNil():
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		v.Set(own)
		for i := range v.Len() {
			clearNewerFields(v.Index(i), format)
		}
	}
}

// SinceOf returns the database format that introduced a field, if the field declares one.
func SinceOf(f reflect.StructField) (format uint32, declared bool) {
	n, err := strconv.ParseUint(f.Tag.Get("since"), 10, 32)
	return uint32(n), err == nil
}
