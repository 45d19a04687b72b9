package kit

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// PageRows is how many rows a list shows at once.
const PageRows = 100

// List is one page of search results.
type List[T any] struct {
	Find         string
	Rows         []T
	All, Found   int
	First, Last  int    // row numbers, starting at 1
	Before, Next string // URLs of the previous and next page, if any
}

// Matching returns the rows that contain every word of the query's search, ignoring case.
func Matching[T any](a Request, all []T, words func(T) []string) []T {
	wanted := strings.Fields(strings.ToLower(a.Query.Get("find")))
	if len(wanted) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(row T) bool {
		text := strings.ToLower(strings.Join(words(row), "\n"))
		return slices.ContainsFunc(wanted, func(word string) bool { return !strings.Contains(text, word) })
	})
}

// Listed returns the page of matching rows that the query selects.
func Listed[T any](a Request, all []T, words func(T) []string) List[T] {
	l := List[T]{Find: strings.TrimSpace(a.Query.Get("find")), All: len(all), Rows: Matching(a, all, words)}
	l.Found = len(l.Rows)
	from, _ := strconv.Atoi(a.Query.Get("from")) // an invalid number selects the first page
	from = max(0, min(from, l.Found-1)) / PageRows * PageRows
	l.First, l.Last = from+1, min(from+PageRows, l.Found)
	l.Rows = l.Rows[from:l.Last]
	at := func(from int) string {
		q := url.Values{}
		maps.Copy(q, a.Query)
		q.Set("from", strconv.Itoa(from))
		path, _, _ := strings.Cut(a.Path, "?")
		return path + "?" + q.Encode()
	}
	if from > 0 {
		l.Before = at(from - PageRows)
	}
	if l.Last < l.Found {
		l.Next = at(l.Last)
	}
	return l
}
