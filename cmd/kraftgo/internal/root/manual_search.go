package root

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// manualSection is the text of a page from one heading to the next.
type manualSection struct {
	page    string
	heading string
	depth   int // 1 for the title of the page
	text    string
}

var (
	headingLine = regexp.MustCompile(`^(#+) (.*)\n$`)
	notInAnchor = regexp.MustCompile(`[^a-z0-9 _-]`)
	linkTarget  = regexp.MustCompile(`\]\([^)\s]+\)`)
)

// address returns the argument with which 'kraftgo manual' prints the section.
func (s manualSection) address() string {
	if s.depth == 1 {
		return s.page
	}
	return s.page + "#" + strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(s.heading), ""), " ", "-")
}

// manualSections splits a page at its headings. Comments in code blocks are no headings.
func manualSections(page string) (out []manualSection) {
	inCode := false
	for line := range strings.Lines(manualPage(page)) {
		inCode = inCode != strings.HasPrefix(line, "```")
		if m := headingLine.FindStringSubmatch(line); m != nil && !inCode {
			out = append(out, manualSection{page: page, heading: m[2], depth: len(m[1])})
		}
		out[len(out)-1].text += line
	}
	return out
}

// manualSectionText returns the section of a page that has this anchor, with its subsections. For
// the anchor of a section that has moved, it returns the section at its present place.
func manualSectionText(page, anchor string) (string, error) {
	sections := manualSections(page)
	if i := slices.IndexFunc(sections, func(s manualSection) bool { return s.address() == page+"#"+anchor }); i >= 0 {
		text := sections[i].text
		for _, s := range sections[i+1:] {
			if s.depth <= sections[i].depth {
				break
			}
			text += s.text
		}
		return text, nil
	}
	if page, anchor, ok := strings.Cut(movedSections[page+"#"+anchor], "#"); ok {
		return manualSectionText(page, anchor)
	}
	return "", fmt.Errorf("page %s has no section %q; 'kraftgo manual --search WORD' finds sections", page, anchor)
}

// searchForm returns text as it is compared: in lower case, without the marks of Markdown and the
// targets of links, and with one blank between words.
func searchForm(text string) string {
	text = linkTarget.ReplaceAllString(text, "")
	return strings.ToLower(strings.Join(strings.Fields(strings.NewReplacer("`", "", "**", "", "[", "").Replace(text)), " "))
}

// searchManual returns the sections that contain a phrase. Those with the phrase in their heading
// come first, in the order of the manual. The others follow by how often they have it.
func searchManual(phrase string) []manualSection {
	phrase = searchForm(phrase)
	type match struct {
		section manualSection
		score   int
	}
	const headingScore = 1 << 20 // more than any number of occurrences
	var matches []match
	for _, page := range manualPages {
		for _, s := range manualSections(page) {
			switch count := strings.Count(searchForm(s.text), phrase); {
			case strings.Contains(searchForm(s.heading), phrase):
				matches = append(matches, match{s, headingScore})
			case count > 0:
				matches = append(matches, match{s, count})
			}
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.score, a.score) })
	var out []manualSection
	for _, m := range matches {
		out = append(out, m.section)
	}
	return out
}

// searchReport returns a line for each section that contains a phrase, with its address and heading.
func searchReport(phrase string) (string, error) {
	if searchForm(phrase) == "" {
		return "", fmt.Errorf("--search %q: want a word, such as backup", phrase)
	}
	sections := searchManual(phrase)
	if len(sections) == 0 {
		return "", fmt.Errorf("no section of the manual has %q. Try a part of the word; 'kraftgo config reference' has the settings", phrase)
	}
	width := 0
	for _, s := range sections {
		width = max(width, len(s.address()))
	}
	var out strings.Builder
	for _, s := range sections {
		fmt.Fprintf(&out, "%-*s  %s\n", width, s.address(), s.heading)
	}
	return out.String(), nil
}
