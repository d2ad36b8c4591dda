package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"
)

// printTable prints rows in aligned columns separated by two spaces.
func printTable(w io.Writer, rows [][]string) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	_ = tw.Flush() // if this write fails, so would reporting the error
}

// formatFlag defines -format. After parsing, the result is true if the format is json.
func formatFlag(fs *flag.FlagSet) *bool {
	asJSON := new(bool)
	fs.Func("format", "output `format`: pretty or json (default: pretty)", func(s string) error {
		if s != "pretty" && s != "json" {
			return fmt.Errorf("expected pretty or json")
		}
		*asJSON = s == "json"
		return nil
	})
	return asJSON
}

// printList prints items as a JSON array or, if asJSON is false, as a table with the
// given header, if any, and one row per item. An empty table is omitted.
func printList[T any](w io.Writer, asJSON bool, items []T, header []string, row func(T) []string) error {
	if asJSON {
		return printJSON(w, items)
	}
	if len(items) == 0 {
		return nil
	}
	var rows [][]string
	if header != nil {
		rows = append(rows, header)
	}
	for _, item := range items {
		rows = append(rows, row(item))
	}
	printTable(w, rows)
	return nil
}

// printJSON prints a value as indented JSON. A nil slice is printed as [] rather than
// null, so that scripts can always iterate over a list.
func printJSON(w io.Writer, v any) error {
	if list := reflect.ValueOf(v); list.Kind() == reflect.Slice && list.IsNil() {
		v = []any{}
	}
	b, err := json.MarshalIndent(v, "", "    ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s\n", b)
	return err
}

// formatPairs formats m as key=value pairs, sorted by key and joined by separator.
func formatPairs(m map[string]string, separator string) string {
	var list []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, k+"="+m[k])
	}
	return strings.Join(list, separator)
}
