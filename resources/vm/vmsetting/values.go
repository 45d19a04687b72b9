package vmsetting

import (
	"iter"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Values holds settings by their keys. Kind lists the type of each value.
type Values map[string]any

// IsZero reports whether a value is that of a setting which is not set.
func IsZero(value any) bool { return value == nil || reflect.ValueOf(value).IsZero() }

// In iterates over the settings in a vm.Settings with their values, in the order of the settings file.
func In(settings any) iter.Seq2[Setting, any] {
	return func(yield func(Setting, any) bool) {
		for s, field := range fields(reflect.ValueOf(settings)) {
			value := field.Interface()
			if s.Kind == Count || s.Kind == Memory {
				value = field.Int()
			}
			if !yield(s, value) {
				return
			}
		}
	}
}

// Of returns all settings in a vm.Settings.
func Of(settings any) Values {
	values := Values{}
	for s, value := range In(settings) {
		values[s.Key] = value
	}
	return values
}

// StoreIn puts the values into a *vm.Settings, with words and tags in their canonical form. It does not check their limits.
func (v Values) StoreIn(settings any) error {
	for s, field := range fields(reflect.ValueOf(settings).Elem()) {
		value, given := v[s.Key]
		if !given {
			continue
		}
		value, err := s.canonical(value)
		if err != nil {
			return err
		}
		field.Set(reflect.ValueOf(value).Convert(field.Type()))
	}
	return nil
}

// FirstUnlike returns the key of the first of these values that means something else in others, or "" if there is none.
func (v Values) FirstUnlike(others Values) string {
	for _, s := range Table {
		if value, given := v[s.Key]; given && !reflect.DeepEqual(s.meaning(value), s.meaning(others[s.Key])) {
			return s.Key
		}
	}
	return ""
}

// meaning is equal for the spellings of one value, and for the same tags in any order.
func (s Setting) meaning(value any) any {
	if canonical, err := s.canonical(value); err == nil {
		value = canonical
	}
	if tags, are := value.([]string); are {
		return slices.Sorted(slices.Values(tags))
	}
	return value
}

// Respell applies a function to each Word in a *vm.Settings.
func Respell(settings any, spell func(word string) string) {
	for s, field := range fields(reflect.ValueOf(settings).Elem()) {
		if s.Kind == Word {
			field.SetString(spell(field.String()))
		}
	}
}

// Since returns the database format that the values need.
func (v Values) Since() (format uint32) {
	for _, s := range Table {
		if !IsZero(v[s.Key]) {
			format = max(format, s.Since)
		}
	}
	return format
}

// Put adds an optional value, unless it is nil.
func Put[T string | bool | int | int64 | time.Duration | []string](v Values, key string, value *T) {
	if value == nil {
		return
	}
	v[key] = *value
	if n, isInt := v[key].(int); isInt {
		v[key] = int64(n)
	}
}

// KeyOf returns the key of a struct's field in the settings file.
func KeyOf(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return key
}

// fields iterates over those fields of a struct that have a row.
func fields(settings reflect.Value) iter.Seq2[Setting, reflect.Value] {
	return func(yield func(Setting, reflect.Value) bool) {
		for f, field := range settings.Fields() {
			if s, has := ByKey(KeyOf(f)); has && !yield(s, field) {
				return
			}
		}
	}
}
