package moves_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

// The example plans moves that balance the brokers, prints the plan, and carries it out.
func ExamplePlanMoves() {
	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, cluster := context.Background(), operate.NewClient(client)
	plan, err := moves.PlanMoves(ctx, cluster, moves.Goals{Spread: true})
	if err != nil {
		log.Fatal(err)
	}
	for _, m := range plan.Moves {
		fmt.Printf("%s-%d moves from %v to %v: %s\n", m.Topic, m.Partition, m.From, m.To, m.Why)
	}
	err = moves.MoveReplicas(ctx, cluster, plan.Assignments(), moves.Options{Wait: true}, func(e moves.Event) {
		if p, ok := e.(moves.MoveProgress); ok {
			fmt.Printf("%d of %d partitions moved\n", p.Moved, p.Total)
		}
	})
	if err != nil {
		log.Fatal(err)
	}
}
