package smallsim

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

type nested struct {
	list    []int
	table   map[string][]int
	pointer *nested
	boxed   any
	array   [1][]int
}

func sample() *nested {
	return &nested{[]int{1}, map[string][]int{"a": {2}}, &nested{list: []int{3}}, nested{list: []int{4}}, [1][]int{{5}}}
}

func TestCloneSharesNoMemory(t *testing.T) {
	original := sample()
	c := clone(original)
	for _, list := range [][]int{
		original.list, original.table["a"], original.pointer.list, original.boxed.(nested).list, original.array[0],
	} {
		list[0] = 0
	}
	original.table["b"] = nil
	if !reflect.DeepEqual(c, sample()) {
		t.Errorf("changing the original changed the copy to %+v", c)
	}
}

func TestCloneRejectsWhatCannotBeSerialized(t *testing.T) {
	cycle := &nested{}
	cycle.pointer = cycle
	for _, v := range []any{cycle, nested{boxed: func() {}}, make(chan int)} {
		func() {
			defer func() {
				if r := recover(); !strings.Contains(fmt.Sprint(r), "cannot send or save") {
					t.Errorf("clone of a %T: recovered %v", v, r)
				}
			}()
			clone(v)
		}()
	}
}

func TestSizeCountsNumbersAndStrings(t *testing.T) {
	if got, want := size(reflect.ValueOf(sample())), 5*8+len("a"); got != want {
		t.Errorf("size = %d, want %d", got, want)
	}
}
