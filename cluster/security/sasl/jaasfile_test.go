package sasl

import (
	"reflect"
	"strings"
	"testing"
)

func TestJAASFileHasSectionsOfLoginModules(t *testing.T) {
	got, err := ParseJAASFile("\ufeff// brokers\r\nKafkaServer {\r\n a.PlainLoginModule required /* } */\r\n user_a=\"x;}\\\"\\\\\" user_b = y;\r\n" +
		" a.ScramLoginModule required;\r\n};\r\nClient{};inside.KafkaServer{b.C optional;}")
	want := map[string][]Login{
		"KafkaServer":        {{"a.PlainLoginModule", map[string]string{"user_a": `x;}"\`, "user_b": "y"}}, {"a.ScramLoginModule", map[string]string{}}},
		"inside.KafkaServer": {{"b.C", map[string]string{}}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v and the error %v, want %v", got, err, want)
	}
	login := want["KafkaServer"][0]
	if again, err := ParseJAAS(login.Format()); err != nil || !reflect.DeepEqual(again, login) {
		t.Errorf("%s is read as %v (error %v), want the login that was formatted", login.Format(), again.Options, err)
	}
}

func TestFaultsOfAJAASFileHaveALineAndNoPassword(t *testing.T) {
	for text, line := range map[string]string{
		"A {\n B required password=\"hunter2\"\n};":   "line 2:",
		"A {\n\n B required hunter2=\"x;\n};":         "line 3:",
		"A { B required; };\nA { B required; };":      "line 2:",
		"A { B required;":                             "line 1:",
		"PlainLoginModule required password=hunter2;": "line 1:",
	} {
		if _, err := ParseJAASFile(text); err == nil || !strings.HasPrefix(err.Error(), line) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got the error %v, want one for %s without the password", text, err, line)
		}
	}
}
