package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// order asks the controller for a point now.
type order struct {
	mark, unmark  string // may be empty
	adopts        bool
	isForced      bool       // also from a cluster that has taken the backup over
	done          chan error // has room for the result
	point, parent bucket.PointName
}

// orderPoint returns when the controller has taken a point, and has written it to the bucket.
func (s *Service) orderPoint(ctx context.Context, o *order) (bucket.PointName, error) {
	o.done = make(chan error, 1)
	select {
	case s.orders <- o:
	case <-ctx.Done():
		return bucket.PointName{}, errors.New("the bucket is slow, and the last point is not complete yet. Nothing was changed: try again later")
	}
	select {
	case err := <-o.done:
		return o.point, err
	case <-ctx.Done():
		return bucket.PointName{}, errors.New("the bucket is slow, and the point is not complete yet: 'kraftgo bucket status' shows whether it has come")
	}
}

// check returns an error if an order cannot follow a point. o may be nil.
func (o *order) check(parent *bucket.Point) error {
	has := func(name string) bool {
		return slices.ContainsFunc(parent.Marks, func(m bucket.MarkedPoint) bool { return m.Mark == name })
	}
	switch {
	case o == nil:
	case o.unmark != "" && !has(o.unmark):
		return fmt.Errorf("there is no mark %q: 'kraftgo bucket status' shows the marks", o.unmark)
	case o.mark != "":
		return backupstatus.CheckNewMark(o.mark, has(o.mark), len(parent.Marks))
	}
	return nil
}

// apply changes the marks of a new point. o may be nil.
func (o *order) apply(p *bucket.Point) {
	if o == nil {
		return
	}
	p.Marks = slices.DeleteFunc(slices.Clone(p.Marks), func(m bucket.MarkedPoint) bool { return m.Mark == o.unmark })
	if o.mark != "" && p.Name.IsExact {
		p.Marks = append(p.Marks, bucket.MarkedPoint{Mark: o.mark, Point: p.Name})
	}
}

// finish passes the result to the client. o may be nil.
func (o *order) finish(p *bucket.Point, err error) {
	if o == nil {
		return
	}
	if err == nil {
		o.parent = p.Parent
		if o.point = p.Name; o.mark != "" && !p.Name.IsExact {
			err = fmt.Errorf("nothing was marked, since the point is inconsistent: %s", strings.Join(p.WhyLoose, "; "))
		}
	}
	o.done <- err
}

func describePoint(n bucket.PointName) backupstatus.Point {
	return backupstatus.Point{Number: n.Number, Time: n.At(), IsExact: n.IsExact}
}
