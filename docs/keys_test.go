package docs

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"praetor/internal/agent/config"
	"praetor/internal/dev/script"
)

// TestTheManualHasEveryKey compares the tables of configuration keys with the
// code. A person writes the last cell of a row, and -rewrite the others. It also
// adds a row for each new key, which fails until somebody has written what the
// key does.
func TestTheManualHasEveryKey(t *testing.T) {
	var agent, definitions []config.Key
	for _, k := range config.Keys() {
		if strings.HasPrefix(k.Name, "service.") || strings.HasPrefix(k.Name, "check.") {
			definitions = append(definitions, k)
		} else {
			agent = append(agent, k)
		}
	}
	for file, keys := range map[string][]config.Key{"manual/configuration.md": agent, "manual/services.md": definitions} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		now := withKeys(string(text), keys)
		script.Golden(t, file, now)
		for line := range strings.SplitSeq(now, "\n") {
			if strings.HasPrefix(line, "| `") && strings.HasSuffix(line, "|  |") {
				t.Errorf("%s: the last cell must tell what the key does: %s", file, line)
			}
		}
	}
}

// withKeys returns a page with its tables of keys as they must be. There are two
// kinds, told apart by the first cell of the head:
//
//	| key | form | default | reload | what it does |
//	| no effect | why |
func withKeys(text string, keys []config.Key) string {
	left := map[string]config.Key{}
	vain := map[string][]string{} // the keys without effect, by reason
	for _, k := range keys {
		if k.Vain == "" {
			left[k.Name] = k
		} else {
			vain[k.Vain] = append(vain[k.Vain], "`"+k.Name+"`")
		}
	}
	var out, head []string
	last := 0 // the place after the last row of a key
	for line := range strings.SplitSeq(text, "\n") {
		cells := cellsOf(line)
		switch {
		case cells == nil:
			head = nil
		case head == nil:
			head = cells
		case strings.HasPrefix(line, "|--"):
			out = append(out, line)
			if head[0] == "no effect" {
				for _, why := range slices.Sorted(maps.Keys(vain)) {
					out = append(out, row(strings.Join(vain[why], ", "), why))
				}
			}
			continue
		case head[0] == "no effect":
			continue
		case head[0] == "key":
			name := strings.Trim(cells[0], "`")
			k, ok := left[name]
			if !ok {
				continue // the key is gone, or stands here a second time
			}
			delete(left, name)
			out = append(out, keyRow(head, k, cells[len(cells)-1]))
			last = len(out)
			continue
		}
		out = append(out, line)
	}
	var more []string
	for _, name := range slices.Sorted(maps.Keys(left)) {
		more = append(more, keyRow([]string{"key", "form", "default", "reload", ""}, left[name], ""))
	}
	return strings.Join(slices.Insert(out, last, more...), "\n")
}

// keyRow returns the row of a key in a table with that head.
func keyRow(head []string, k config.Key, does string) string {
	cells := make([]string, len(head))
	for i, column := range head {
		switch column {
		case "key":
			cells[i] = "`" + k.Name + "`"
		case "form":
			cells[i] = k.Form
		case "default":
			cells[i] = k.Default
		case "reload":
			if k.Reload {
				cells[i] = "yes"
			}
		default:
			cells[i] = does
		}
	}
	return row(cells...)
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

// cellsOf returns the cells of a row, or nil if the line is of no table.
func cellsOf(line string) []string {
	inner, ok := strings.CutPrefix(line, "|")
	if !ok {
		return nil
	}
	cells := strings.Split(strings.TrimSuffix(inner, "|"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}
