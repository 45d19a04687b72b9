package console

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// pageRows is how many rows a list shows at once.
const pageRows = 100

// list is one page of search results.
type list[T any] struct {
	Find         string
	Rows         []T
	All, Found   int
	First, Last  int    // row numbers, starting at 1
	Before, Next string // URLs of the previous and next page, if any
}

// listed returns the page of results that the query selects. A row matches if it contains every search word,
// ignoring case.
func listed[T any](a viewRequest, all []T, words func(T) []string) list[T] {
	l := list[T]{Find: strings.TrimSpace(a.q.Get("find")), All: len(all), Rows: all}
	if wanted := strings.Fields(strings.ToLower(l.Find)); len(wanted) > 0 {
		l.Rows = slices.DeleteFunc(slices.Clone(all), func(row T) bool {
			text := strings.ToLower(strings.Join(words(row), "\n"))
			return slices.ContainsFunc(wanted, func(word string) bool { return !strings.Contains(text, word) })
		})
	}
	l.Found = len(l.Rows)
	from, _ := strconv.Atoi(a.q.Get("from")) // an invalid number selects the first page
	from = max(0, min(from, l.Found-1)) / pageRows * pageRows
	l.First, l.Last = from+1, min(from+pageRows, l.Found)
	l.Rows = l.Rows[from:l.Last]
	at := func(from int) string {
		q := url.Values{}
		maps.Copy(q, a.q)
		q.Set("from", strconv.Itoa(from))
		path, _, _ := strings.Cut(a.Path, "?")
		return path + "?" + q.Encode()
	}
	if from > 0 {
		l.Before = at(from - pageRows)
	}
	if l.Last < l.Found {
		l.Next = at(l.Last)
	}
	return l
}
