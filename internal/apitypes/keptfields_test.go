package apitypes

import (
	"maps"
	"reflect"
	"testing"

	"praetor/catalog"
)

// sampleFields stands in for KeptFields, with a field of each common type.
type sampleFields struct {
	Text   string
	Number int
	Flag   bool
	List   []string
}

func decodeSample(body string) (meta map[string]string, err error) {
	err = DecodeFields([]byte(body), &struct{}{}, metaFields[sampleFields](&meta))
	return meta, err
}

func TestTypedFieldsRoundTripThroughMetadata(t *testing.T) {
	meta, err := decodeSample(`{"text": "default", "Number": 7, "Flag": true, "List": ["a", "b"]}`)
	if err != nil {
		t.Fatal(err)
	}
	want := sampleFields{"default", 7, true, []string{"a", "b"}}
	if userMeta, got := splitMeta[sampleFields](meta); len(userMeta) != 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and metadata %v, want %+v and none", got, userMeta, want)
	}
	if len(meta) != 4 {
		t.Errorf("splitMeta modified its argument: %v", meta)
	}
}

func TestZeroValuesAreNotStored(t *testing.T) {
	if meta, err := decodeSample(`{"Text": "", "Number": 0, "Flag": false, "List": null}`); err != nil || meta != nil {
		t.Errorf("got %v, %v; want no metadata and no error", meta, err)
	}
}

func TestValueOfWrongTypeIsRejected(t *testing.T) {
	const want = "Number: expected a whole number, got string"
	if _, err := decodeSample(`{"Number": "7"}`); err == nil || err.Error() != want {
		t.Errorf("got error %v, want %s", err, want)
	}
}

// A newer release may have stored a field that this one does not know.
func TestUnknownAndMistypedFieldsStayInMetadata(t *testing.T) {
	meta := map[string]string{
		"Text": `"own"`, catalog.PassthroughMetaPrefix + "Future": "1", catalog.PassthroughMetaPrefix + "List": `["a",1]`,
	}
	if userMeta, got := splitMeta[sampleFields](meta); !maps.Equal(userMeta, meta) || !reflect.ValueOf(got).IsZero() {
		t.Errorf("got %+v and metadata %v, want no fields and %v", got, userMeta, meta)
	}
}

// Without omitempty, a new field would change the response and the content hash
// of every existing service.
func TestKeptFieldsAreOmittedWhenEmpty(t *testing.T) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[KeptFields]()) {
		if !f.Anonymous && f.Tag.Get("json") != ",omitempty" {
			t.Errorf("KeptFields.%s needs the tag `json:\",omitempty\"`", f.Name)
		}
	}
}
