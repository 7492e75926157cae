package jsonschema

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// A meta-schema accepts the schemas of its draft. It is put together from the tables here, since nothing is fetched.

// metaRule says which values some keywords take in a range of drafts. In its text, SCHEMA stands for any schema.
type metaRule struct {
	first, last draft
	names, text string
}

const (
	metaCount   = `{"type":"integer","minimum":0}`
	metaType    = `{"enum":["null","boolean","integer","number","string","array","object"]}`
	metaSchemas = `{"type":"array","items":SCHEMA,"minItems":1}`
	// Draft 4 allows no empty list of names.
	metaNames = `{"type":"array","items":{"type":"string"},"uniqueItems":true,"minItems":FEWEST}`
)

var metaKeywords = []metaRule{
	{draft4, draft2020, "$schema $ref title description pattern format", `{"type":"string"}`},
	{draft4, draft4, "id", `{"type":"string"}`},
	{draft6, draft7, "$id", `{"type":"string"}`},
	{draft2019, draft2020, "$id", `{"type":"string","not":{"pattern":"#[^]"}}`},
	{draft7, draft2020, "$comment contentEncoding contentMediaType", `{"type":"string"}`},
	{draft2019, draft2020, "$recursiveRef", `{"type":"string"}`},
	{draft2020, draft2020, "$dynamicRef", `{"type":"string"}`},
	{draft2019, draft2019, "$anchor", `{"type":"string","pattern":"^[a-zA-Z][\\w.:-]*$"}`},
	{draft2020, draft2020, "$anchor $dynamicAnchor $recursiveAnchor", `{"type":"string","pattern":"^[a-zA-Z_][\\w.-]*$"}`},

	{draft4, draft2020, "uniqueItems", `{"type":"boolean"}`},
	{draft4, draft4, "exclusiveMinimum exclusiveMaximum", `{"type":"boolean"}`},
	{draft7, draft2020, "readOnly writeOnly", `{"type":"boolean"}`},
	{draft2019, draft2019, "$recursiveAnchor", `{"type":"boolean"}`},
	{draft2019, draft2020, "deprecated", `{"type":"boolean"}`},
	{draft2019, draft2020, "$vocabulary", `{"type":"object","additionalProperties":{"type":"boolean"}}`},

	{draft4, draft2020, "minimum maximum", `{"type":"number"}`},
	{draft6, draft2020, "exclusiveMinimum exclusiveMaximum", `{"type":"number"}`},
	{draft4, draft2020, "multipleOf", `{"type":"number","not":{"maximum":0}}`},
	{draft4, draft2020, "minLength maxLength minItems maxItems minProperties maxProperties", metaCount},
	{draft2019, draft2020, "minContains maxContains", metaCount},

	{draft4, draft2020, "default", `{}`},
	{draft6, draft2020, "const", `{}`},
	{draft7, draft2020, "examples", `{"type":"array"}`},
	{draft4, draft7, "enum", `{"type":"array","uniqueItems":true,"minItems":1}`},
	{draft2019, draft2020, "enum", `{"type":"array"}`},
	{draft4, draft2020, "type", `{"anyOf":[` + metaType + `,{"type":"array","items":` + metaType + `,"uniqueItems":true,"minItems":1}]}`},
	{draft4, draft2020, "required", metaNames},
	{draft2019, draft2020, "dependentRequired", `{"type":"object","additionalProperties":` + metaNames + `}`},

	{draft4, draft2020, "not", `SCHEMA`},
	{draft4, draft4, "additionalItems additionalProperties", `{"anyOf":[SCHEMA,{"type":"boolean"}]}`},
	{draft6, draft2019, "additionalItems", `SCHEMA`},
	{draft6, draft2020, "additionalProperties contains propertyNames", `SCHEMA`},
	{draft7, draft2020, "if then else", `SCHEMA`},
	{draft2019, draft2020, "unevaluatedItems unevaluatedProperties contentSchema", `SCHEMA`},
	{draft4, draft2019, "items", `{"anyOf":[SCHEMA,` + metaSchemas + `]}`},
	{draft2020, draft2020, "items", `SCHEMA`},
	{draft4, draft2020, "allOf anyOf oneOf", metaSchemas},
	{draft2020, draft2020, "prefixItems", metaSchemas},
	{draft4, draft2020, "definitions properties patternProperties", `{"type":"object","additionalProperties":SCHEMA}`},
	{draft2019, draft2020, "$defs dependentSchemas", `{"type":"object","additionalProperties":SCHEMA}`},
	{draft4, draft2020, "dependencies", `{"type":"object","additionalProperties":{"anyOf":[SCHEMA,` + metaNames + `]}}`},
}

// metaDefinitions has the published names, to which other schemas point.
var metaDefinitions = []metaRule{
	{draft4, draft4, "positiveInteger positiveIntegerDefault0", metaCount},
	{draft6, draft7, "nonNegativeInteger nonNegativeIntegerDefault0", metaCount},
	{draft4, draft7, "schemaArray", metaSchemas},
	{draft4, draft7, "simpleTypes", metaType},
	{draft4, draft7, "stringArray", metaNames},
}

// metaMembers returns the rules of a draft as the members of an object.
func metaMembers(d draft, rules []metaRule) string {
	var members []string
	for _, rule := range rules {
		if d < rule.first || d > rule.last {
			continue
		}
		for name := range strings.FieldsSeq(rule.names) {
			members = append(members, fmt.Sprintf("%q:%s", name, rule.text))
		}
	}
	return strings.Join(members, ",")
}

func metaSchemaText(name string) string {
	d := drafts[name]
	head, anySchema, fewest := `"type":["object","boolean"]`, `{"$ref":"#"}`, "0"
	switch d {
	case draft4:
		head = `"type":"object","dependencies":{"exclusiveMinimum":["minimum"],"exclusiveMaximum":["maximum"]}`
		fewest = "1"
	case draft2019:
		head += `,"$recursiveAnchor":true`
		anySchema = `{"$recursiveRef":"#"}`
	case draft2020:
		head += `,"$dynamicAnchor":"meta"`
		anySchema = `{"$dynamicRef":"#meta"}`
	}
	text := fmt.Sprintf(`{"$schema":"https://%s",%s,"properties":{%s},"definitions":{%s}}`, name, head, metaMembers(d, metaKeywords), metaMembers(d, metaDefinitions))
	return strings.NewReplacer("SCHEMA", anySchema, "FEWEST", fewest).Replace(text)
}

// addMetaSchema returns the meta-schema that has a URL, or nil.
func (p *parser) addMetaSchema(u *url.URL) (*resource, error) {
	scheme, name, _ := strings.Cut(u.String(), "://")
	if drafts[name] == 0 || scheme != "http" && scheme != "https" {
		return nil, nil
	}
	root, err := jsontext.Parse([]byte(metaSchemaText(name)))
	if err != nil {
		return nil, err
	}
	p.memoryBytes += root.Document().MemoryBytes()
	return p.addText(root, u)
}
