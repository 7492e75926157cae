package dashboards

import (
	"encoding/json"
	"io"
	"strings"
)

// The following types are the parts of Grafana's model of a dashboard that are needed here.
type (
	grafanaDashboard struct {
		UID           string            `json:"uid"`
		Title         string            `json:"title"`
		Description   string            `json:"description"`
		Tags          []string          `json:"tags"`
		SchemaVersion int               `json:"schemaVersion"`
		Editable      bool              `json:"editable"`
		GraphTooltip  int               `json:"graphTooltip"` // 1: the cursor is shown in all panels
		Refresh       string            `json:"refresh"`
		Time          map[string]string `json:"time"`
		Annotations   struct {
			List []any `json:"list"`
		} `json:"annotations"`
		Templating struct {
			List []grafanaVariable `json:"list"`
		} `json:"templating"`
		Panels []grafanaPanel `json:"panels"`
	}
	grafanaVariable struct {
		Name       string         `json:"name"`
		Label      string         `json:"label"`
		Type       string         `json:"type"`
		Query      any            `json:"query"`
		Datasource *grafanaSource `json:"datasource,omitempty"`
		Refresh    int            `json:"refresh"` // 1: when the dashboard is loaded
		IncludeAll bool           `json:"includeAll"`
		Multi      bool           `json:"multi"`
	}
	grafanaSource struct {
		Type string `json:"type"`
		UID  string `json:"uid"`
	}
	grafanaPanel struct {
		ID          int             `json:"id"`
		Type        string          `json:"type"`
		Title       string          `json:"title"`
		Description string          `json:"description,omitempty"`
		Position    grafanaPosition `json:"gridPos"`
		Datasource  *grafanaSource  `json:"datasource,omitempty"`
		FieldConfig *grafanaFields  `json:"fieldConfig,omitempty"`
		Options     map[string]any  `json:"options,omitempty"`
		Targets     []grafanaTarget `json:"targets,omitempty"`
		// A row of the dashboard is a grafanaPanel of the type "row". Only rows have these two
		// fields. Panels has the panels in the row if the row is collapsed.
		Collapsed *bool  `json:"collapsed,omitempty"`
		Panels    *[]any `json:"panels,omitempty"`
	}
	grafanaPosition struct {
		X int `json:"x"`
		Y int `json:"y"`
		W int `json:"w"`
		H int `json:"h"`
	}
	grafanaFields struct {
		Defaults  map[string]any `json:"defaults"`
		Overrides []any          `json:"overrides"`
	}
	grafanaTarget struct {
		RefID        string         `json:"refId"`
		Datasource   *grafanaSource `json:"datasource"`
		Expr         string         `json:"expr"`
		LegendFormat string         `json:"legendFormat"`
		Instant      bool           `json:"instant"`
		Range        bool           `json:"range"`
	}
	grafanaStep struct {
		Color string   `json:"color"`
		Value *float64 `json:"value"` // nil: from the lowest value on
	}
)

// chosenSource is the data source that is chosen in the dashboard.
var chosenSource = &grafanaSource{Type: "prometheus", UID: "${datasource}"}

// newDashboard returns the dashboard, with all panels in their places.
func newDashboard() *grafanaDashboard {
	d := &grafanaDashboard{
		UID: "kraftgo", Title: "kraftgo", Description: "Made by 'kraftgo metrics dashboard'.", Tags: []string{"kafka", "kraftgo"},
		SchemaVersion: 39, Editable: true, GraphTooltip: 1, Refresh: "30s", Time: map[string]string{"from": "now-1h", "to": "now"},
	}
	d.Annotations.List = []any{}
	const jobs = "label_values(kraftgo_build_info, job)"
	d.Templating.List = []grafanaVariable{
		{Name: "datasource", Label: "Data source", Type: "datasource", Query: "prometheus", Refresh: 1},
		{Name: "job", Label: "Cluster", Type: "query", Query: map[string]string{"query": jobs, "refId": "job"}, Datasource: chosenSource, Refresh: 1},
	}
	y := 0
	for _, row := range dashboardRows() {
		d.Panels = append(d.Panels, grafanaPanel{ID: len(d.Panels) + 1, Type: "row", Title: row.title, Position: grafanaPosition{0, y, 24, 1}, Collapsed: new(bool), Panels: &[]any{}})
		y++
		x, height := 0, 0
		for i := range row.panels {
			p := row.panels[i].toGrafana()
			if x+p.Position.W > 24 {
				x, y, height = 0, y+height, 0
			}
			p.ID, p.Position.X, p.Position.Y = len(d.Panels)+1, x, y
			x, height = x+p.Position.W, max(height, p.Position.H)
			d.Panels = append(d.Panels, p)
		}
		y += height
	}
	return d
}

// toGrafana returns the panel in Grafana's form, without an id and a place.
func (p *panel) toGrafana() grafanaPanel {
	out := grafanaPanel{
		Type: "timeseries", Title: p.title, Description: p.help, Position: grafanaPosition{W: p.width, H: 8}, Datasource: chosenSource,
		FieldConfig: &grafanaFields{Defaults: map[string]any{"unit": p.unit, "min": 0}, Overrides: []any{}},
		Options:     map[string]any{"legend": map[string]any{"displayMode": "list", "placement": "bottom", "showLegend": true, "calcs": []string{}}, "tooltip": map[string]any{"mode": "multi", "sort": "desc"}},
	}
	if p.display != overTime {
		out.Type = "stat"
		if p.display != neutral {
			out.Position.H = 4
		}
		out.FieldConfig.Defaults["thresholds"] = map[string]any{"mode": "absolute", "steps": p.display.steps()}
		out.Options = map[string]any{
			"colorMode": "background", "graphMode": "none", "justifyMode": "auto", "textMode": "auto", "orientation": "auto", "wideLayout": true,
			"showPercentChange": false, "percentChangeColorMode": "standard",
			"reduceOptions": map[string]any{"calcs": []string{"lastNotNull"}, "fields": "", "values": false},
		}
	}
	for i, q := range p.queries {
		out.Targets = append(out.Targets, grafanaTarget{
			RefID: string(rune('A' + i)), Datasource: chosenSource, LegendFormat: q.legend, Instant: p.display != overTime, Range: p.display == overTime,
			Expr: strings.NewReplacer("JOB", `job=~"$job"`, "RANGE", "$__rate_interval").Replace(q.query),
		})
	}
	return out
}

// steps returns the colors for the values of a panel.
func (s valueDisplay) steps() []grafanaStep {
	one, two := 1., 2.
	switch s {
	case goodAtOne:
		return []grafanaStep{{"red", nil}, {"green", &one}, {"red", &two}}
	case goodAtZero:
		return []grafanaStep{{"green", nil}, {"red", &one}}
	}
	return []grafanaStep{{"blue", nil}}
}

// WriteDashboard writes the dashboard as JSON that Grafana can import.
func WriteDashboard(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(newDashboard())
}
