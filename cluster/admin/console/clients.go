package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

// clientParts returns parts that show one answer of the brokers. The first has the notes about what is missing.
func (v *visit) clientParts(q clientreport.Query, parts []*part, show ...func([]clientreport.Client) *content) []*part {
	load := shared(func(ctx context.Context) (operate.ClientList, error) { return v.cluster.Clients(ctx, q) })
	for i, p := range parts {
		p.load = func(ctx context.Context) (*content, error) {
			list, err := load(ctx)
			if err != nil && i > 0 {
				return &content{IsMissing: true}, nil
			}
			c := show[i](list.Clients)
			if i == 0 && len(list.Silent) > 0 {
				c.Notes = append(c.Notes, "The clients of these brokers are missing, since they have not reported: "+operate.FormatIDs(list.Silent)+".")
			}
			if i == 0 && list.Omitted > 0 {
				c.Notes = append(c.Notes, "The brokers' client lists are full, and omit "+counted(list.Omitted, "client")+".")
			}
			return c, err
		}
	}
	return parts
}

func clientsPage(v *visit) {
	v.show(&page{Section: "Clients", Title: "Clients", Parts: v.clientParts(clientreport.Query{},
		[]*part{{ID: "clients", Title: "Connected, or seen in the last ten minutes", Filter: "clients"}, {ID: "libraries", Title: "Libraries"}}, listClients, listLibraries)})
}

func clientPage(v *visit) {
	id := v.param("id")
	v.show(&page{Section: "Clients", Title: "Client " + clientName(id), Parts: v.clientParts(clientreport.Query{ClientID: &id},
		[]*part{{ID: "clients", Title: "Connections"}, {ID: "codes", Title: "Errors and retries"}, {ID: "uses", Title: "Topics and groups"}, {ID: "metrics", Title: "Metrics", Filter: "metrics"}},
		listClients, listClientCodes, listClientUses, listClientMetrics)})
}

func clientName(id string) string { return cmp.Or(id, "(no id)") }

func libraryName(k clientreport.Key) string {
	return cmp.Or(strings.TrimSpace(k.Library+" "+k.Version), "not reported")
}

// origin tells apart the clients with one id.
func origin(k clientreport.Key) cell { return text(k.User + " at " + k.Address) }

func listClients(list []clientreport.Client) *content {
	t := newTable("No such client is connected.", "Client id", "State", "#Errors", "#Retries", "#Latency", "Library", "From", "#In/s", "#Out/s", "#Throttled", "Topics and groups")
	for _, c := range list {
		state := badge("connected", "good")
		if name := c.LastError(); name != "" {
			state = badge(name, "critical")
		} else if c.Connections == 0 {
			state = badge("left", "note")
		}
		latency := unknown
		if ms, ok := c.Latency(); ok {
			latency = cell{Text: formatMillis(ms), number: ms}
		}
		errors, retries := c.Counts()
		t.add(cell{Text: clientName(c.ClientID), URL: withParams("/client", "id", c.ClientID)}, state, count(errors), count(retries), latency, text(libraryName(c.Key)), origin(c.Key),
			size(int64(c.BytesInRate)), size(int64(c.BytesOutRate)), cell{Text: fmt.Sprintf("%d %%", c.ThrottledPercent()), number: c.ThrottledRate}, nameList(append(c.Topics(), c.Groups...)))
	}
	out := &content{Table: t}
	if len(list) > 0 && !slices.ContainsFunc(list, func(c clientreport.Client) bool { return len(c.MetricNames()) > 0 }) {
		out.Notes = []string{"Latencies are among the metrics that recent libraries push after 'kraftgo config set brokers client.metrics.enable=true'."}
	}
	return out
}

func listLibraries(list []clientreport.Client) *content {
	ids := map[string][]string{}
	for _, c := range list {
		ids[libraryName(c.Key)] = append(ids[libraryName(c.Key)], clientName(c.ClientID))
	}
	t := newTable("No client is connected.", "Library", "#Clients", "Client ids")
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		slices.Sort(ids[name])
		t.add(cell{Text: name, URL: withParams("/clients", "clients.filter", name)}, count(len(ids[name])), nameList(slices.Compact(ids[name])))
	}
	return &content{Table: t}
}

func listClientCodes(list []clientreport.Client) *content {
	t := newTable("The client has had none in the last ten minutes.", "What", "Kind", "From", "#Count", "#Last")
	for _, c := range list {
		for _, code := range c.Codes {
			kind := badge(code.Kind(), "critical")
			if code.IsRetry {
				kind = badge(code.Kind(), "note")
			}
			t.add(text(code.Name), kind, origin(c.Key), count(code.Count), age(code.AgeMs))
		}
		if c.FailedRecords > 0 {
			t.add(text("Records that the client failed to send"), badge("error", "critical"), origin(c.Key), count(c.FailedRecords), unknown)
		}
		if c.RetriedRecords > 0 {
			t.add(text("Records that the client has retried"), badge("retry", "note"), origin(c.Key), count(c.RetriedRecords), unknown)
		}
	}
	return &content{Table: t}
}

func listClientUses(list []clientreport.Client) *content {
	out := &content{Table: newTable("The client uses none that you may see.", "Name", "Use", "From")}
	for _, c := range list {
		for _, topic := range c.Writes {
			out.Table.add(topicCell(topic), text("writes"), origin(c.Key))
		}
		for _, topic := range c.Reads {
			out.Table.add(topicCell(topic), text("reads"), origin(c.Key))
		}
		for _, group := range c.Groups {
			out.Table.add(groupCell(group), text("its group"), origin(c.Key))
		}
		if c.HasMoreNames {
			out.Notes = []string{"The client uses more topics or groups than these."}
		}
	}
	return out
}

func listClientMetrics(list []clientreport.Client) *content {
	t := newTable("The client has pushed none. Java from 3.9 and librdkafka from 2.10.1 on do so after 'kraftgo config set brokers client.metrics.enable=true'.", "Metric", "From", "#Instances", "#Value")
	for _, c := range list {
		for _, name := range c.MetricNames() {
			value, _ := c.Metric(name)
			t.add(cell{Text: name, Tone: "mono"}, origin(c.Key), count(len(c.Instances)), cell{Text: formatAmount(value), number: value})
		}
	}
	return &content{Table: t}
}
