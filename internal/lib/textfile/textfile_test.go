package textfile

import "testing"

func TestToUTF8(t *testing.T) {
	const text = "{\"a\":\n\"ß€😀\"}"
	for name, in := range map[string]string{
		"plain":                  text,
		"carriage returns":       "{\"a\":\r\"ß€😀\"}",
		"byte order mark":        "\xef\xbb\xbf" + text,
		"UTF-16, little":         "\xff\xfe{\x00\"\x00a\x00\"\x00:\x00\n\x00\"\x00\xdf\x00\xac\x20\x3d\xd8\x00\xde\"\x00}\x00",
		"UTF-16, big":            "\xfe\xff\x00{\x00\"\x00a\x00\"\x00:\x00\n\x00\"\x00\xdf\x20\xac\xd8\x3d\xde\x00\x00\"\x00}",
		"UTF-16, little, no BOM": "{\x00\"\x00a\x00\"\x00:\x00\n\x00\"\x00\xdf\x00\xac\x20\x3d\xd8\x00\xde\"\x00}\x00",
	} {
		if got, err := ToUTF8([]byte(in)); string(got) != text || err != nil {
			t.Errorf("%s: ToUTF8() = %q, %v; want the original text", name, got, err)
		}
	}
	for in, want := range map[string]string{
		"{\"a\":\n\"\xdf\"}": "line 2 is not UTF-8 at column 2: save the file as UTF-8",
		"\xff\xfe{\x00\"":    errOddLength.Error(),
	} {
		if got, err := ToUTF8([]byte(in)); err == nil || err.Error() != want {
			t.Errorf("ToUTF8(%q) = %q, %v; want error %s", in, got, err, want)
		}
	}
}
