package filter_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"praetor/api/filter"
	"praetor/internal/dev/cost"
	"praetor/internal/dev/script"
)

// animal has a field of every supported kind.
type animal struct {
	Name  string
	Legs  int
	Tame  bool
	Foods []string
	Meta  map[string]string
	Homes map[string]home
	Young []young
	Size  size
}

type (
	home  struct{ Country string }
	young struct {
		Name  string
		Foods []string
	}
	size struct{ Height int }
)

var animalSchema = filter.Schema[animal]{
	"Name":  filter.Text(func(a animal) string { return a.Name }),
	"Legs":  filter.Number(func(a animal) int { return a.Legs }),
	"Tame":  filter.Bool(func(a animal) bool { return a.Tame }),
	"Foods": filter.Texts(func(a animal) []string { return a.Foods }),
	"Meta":  filter.Map(func(a animal) map[string]string { return a.Meta }, filter.Text(filter.Itself)),
	"Homes": filter.Map(func(a animal) map[string]home { return a.Homes }, filter.Struct(func(h home) home { return h },
		filter.Schema[home]{"Country": filter.Text(func(h home) string { return h.Country })})),
	"Young": filter.Each(func(a animal) []young { return a.Young }, filter.Schema[young]{
		"Name":  filter.Text(func(y young) string { return y.Name }),
		"Foods": filter.Texts(func(y young) []string { return y.Foods }),
	}),
	"Size": filter.Struct(func(a animal) size { return a.Size },
		filter.Schema[size]{"Height": filter.Number(func(s size) int { return s.Height })}),
}

var zoo = []animal{
	{Name: "cat", Legs: 4, Tame: true, Foods: []string{"mouse", "milk"}, Meta: map[string]string{"sound": "meow", "a key": "1", "x.y": "2"},
		Homes: map[string]home{"day": {"sofa"}}, Young: []young{{"tom", []string{"milk"}}, {"mia", nil}}, Size: size{25}},
	{Name: "snake", Foods: []string{"mouse"}, Meta: map[string]string{"sound": "hiss"},
		Homes: map[string]home{"day": {"stone"}, "night": {"hole"}}},
	{Name: "crow", Legs: 2, Young: []young{{"jo", []string{"worm"}}}, Size: size{40}},
}

// TestScripts runs testdata/*.txt. Each command takes an expression as input:
//
//	parse   prints the fully parenthesized expression, or the error
//	zoo     prints which of cat, snake and crow match, or the error
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		return func(c script.Command) string {
			if c.Verb == "parse" {
				e, err := filter.Parse(c.Input)
				if err != nil {
					return err.Error()
				}
				return e.String()
			}
			keep, err := filter.New(c.Input, animalSchema)
			if err != nil {
				return err.Error()
			}
			checkReflectedSchema(t, c, keep)
			kept := []string{}
			for _, a := range zoo {
				if keep(a) {
					kept = append(kept, a.Name)
				}
			}
			return "kept: " + strings.Join(kept, " ")
		}
	})
}

// checkReflectedSchema checks that the schema that Of derives agrees with the handwritten
// one, and that no result depends on an earlier call.
func checkReflectedSchema(t *testing.T, c script.Command, keep func(animal) bool) {
	if strings.Contains(c.Input, "Young") { // Of supports no lists of structs
		return
	}
	byPointer, err := filter.New(c.Input, filter.Of[*animal]("Young"))
	if err != nil {
		t.Fatalf("%s: with the reflected schema: %v", c.Pos, err)
	}
	for _, a := range slices.Backward(zoo) {
		if got, want := byPointer(&a), keep(a); got != want {
			t.Errorf("%s: the reflected schema keeps %s = %v, want %v", c.Pos, a.Name, got, want)
		}
	}
}

func TestSmallNumbersOmittedFieldsAndSparseMaps(t *testing.T) {
	type member struct {
		Secret  string
		Version uint8
		Port    uint16
		Tags    map[string]string
	}
	schema := filter.Of[member]("Secret")
	schema["Known"] = filter.Sparse(func(m member) map[string]string { return m.Tags }, []string{"a", "b", "c"}, filter.Text(filter.Itself))
	for text, want := range map[string]string{
		"Version == 200 and Port == 65535": "true",
		"Port == 200":                      "false",
		"Secret is empty":                  "error",
		"Known.a == 1 and Known.b == 2":    "true",
		`Known.c == ""`:                    "true",
		`Tags.c == ""`:                     "false",
		"Known.d is empty":                 "error",
		"a in Known and c not in Known":    "true",
		"Known is empty":                   "false",
	} {
		got := "error"
		if keep, err := filter.New(text, schema); err == nil {
			got = strconv.FormatBool(keep(member{"s", 200, 65535, map[string]string{"a": "1", "b": "2"}}))
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestParseEnforcesLimits(t *testing.T) {
	nest := func(n int, open, end string) string {
		return strings.Repeat(open, n) + "a is empty" + strings.Repeat(end, n)
	}
	for _, test := range []struct {
		name, text string
		ok         bool
	}{
		{"parentheses at the limit", nest(filter.MaxDepth, "(", ")"), true},
		{"parentheses over the limit", nest(filter.MaxDepth+1, "(", ")"), false},
		{"negations at the limit", nest(filter.MaxDepth, "not ", ""), true},
		{"negations over the limit", nest(filter.MaxDepth+1, "not ", ""), false},
		{"quantifiers at the limit", nest(filter.MaxQuantifiers, "any a as a { ", "}"), true},
		{"quantifiers over the limit", nest(filter.MaxQuantifiers+1, "any a as a { ", "}"), false},
		{"sequential quantifiers", strings.Repeat("all a as b { b == 1 } and ", 9) + nest(1, "any a as a { ", "}"), true},
		{"braces and parentheses together over the limit",
			strings.Repeat("(", filter.MaxDepth) + nest(1, "any a as a {", "}") + strings.Repeat(")", filter.MaxDepth), false},
		{"length at the limit", "a == `" + strings.Repeat("x", filter.MaxLength-7) + "`", true},
		{"length over the limit", "a == `" + strings.Repeat("x", filter.MaxLength-6) + "`", false},
	} {
		if _, err := filter.Parse(test.text); (err == nil) != test.ok {
			t.Errorf("%s: Parse() error = %v, want ok=%v", test.name, err, test.ok)
		}
	}
}

// FuzzParse checks that the parser never panics, that error positions lie within the
// input, and that String round-trips through Parse.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		`Service.Meta.env == "prod" and not v1 in Tags or (Port != -80.5)`, "a[`b c`][\"d\"].7 is not empty", `"/a~1b/c" matches "x\""`,
		"not not (a contains b)", `"x`, "a.", "a[", "()", "a not b", "1.", "\"\\q\" in a", "A[\"\\", "(((((", "in in in", "not in not",
		`any a as b, _ { all b.c as d { d == 1 } } or "/not" is empty`, `any in any`, `all "/is" as in {in is empty}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := filter.Parse(text)
		if err != nil {
			if pos := err.(*filter.Error).Position; pos < 1 || pos > len(text)+1 {
				t.Fatalf("Parse(%q): error position %d is out of range: %v", text, pos, err)
			}
			return
		}
		once := e.String()
		if len(once) > filter.MaxLength {
			return
		}
		again, err := filter.Parse(once)
		if err != nil {
			if strings.Contains(err.Error(), "nest deeper") {
				return // the parentheses added by String count toward the limit
			}
			t.Fatalf("%q formats as %q, which does not parse: %v", text, once, err)
		}
		if twice := again.String(); twice != once {
			t.Fatalf("%q formats as %q, but as %q after reparsing", text, once, twice)
		}
	})
}

// FuzzEvaluate checks that a compiled filter never panics and that its negation gives
// the opposite result.
func FuzzEvaluate(f *testing.F) {
	for _, seed := range []string{
		`Name == cat`, `Legs != 2 and Tame == true`, `mouse in Foods`, `Meta.sound matches "^m"`, `Homes.day.Country is empty`,
		`Young.Foods contains milk`, `Young is empty or Meta is not empty`, `Size.Height == 0x19`, `"/Meta/a key" == 1`,
		`any Young as y { any y.Foods as i, f { f == milk or i == 1 } }`, `all Meta as k, v { k != v }`,
	} {
		f.Add(seed, "cat", "milk")
	}
	f.Fuzz(func(t *testing.T, text, name, food string) {
		keep, err := filter.New(text, animalSchema)
		if err != nil {
			return
		}
		negated, err := filter.New("not ("+text+")", animalSchema)
		if err != nil {
			return // too long or too deep
		}
		for _, a := range append(zoo, animal{Name: name, Foods: []string{food}, Meta: map[string]string{name: food}}) {
			if keep(a) == negated(a) {
				t.Fatalf("%q and its negation agree on %+v", text, a)
			}
		}
	})
}

func BenchmarkKeep(b *testing.B) {
	keep, err := filter.New(`Meta.sound == meow and mouse in Foods or Young.Foods contains worm`, animalSchema)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		for _, a := range zoo {
			keep(a)
		}
	}
}

// FuzzCost checks the memory for compiling and running a filter that repeats one term.
func FuzzCost(f *testing.F) {
	for _, term := range []string{
		"Name matches `(aaaaaaaaaa){1000}`", "Name matches `\\pL`", "Name matches `^a?b?c?$`", "Name matches ``", `"/Name"==a`,
		"Homes.a.Country==a", "any Young as y{all y.Foods as i,f{f==a}}", "((((((((Legs==1))))))))",
	} {
		f.Add(term, uint16(filter.MaxLength))
	}
	f.Fuzz(func(t *testing.T, term string, n uint16) {
		text := strings.Repeat(term+" or ", min(int(n), max(0, filter.MaxLength/(len(term)+4)-1))) + term
		cost.Check(t, text, func() int {
			if keep, err := filter.New(text, animalSchema); err == nil {
				keep(zoo[0])
			}
			return len(text)
		})
	})
}
