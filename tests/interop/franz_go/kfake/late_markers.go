// tests/interop/franz_go/kfake/late_markers.go: what kfake's tests need where markers follow EndTxn's response.

// The fake has written a transaction's markers when it answers EndTxn. A broker writes them afterwards:
// meanwhile it answers CONCURRENT_TRANSACTIONS, and the outcome is not visible yet. 0023_kfake.py copies
// this file into each package of tests and routes their calls through it.
package kfake

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const markersTimeout = 20 * time.Second

// untilMarked repeats an attempt while it reports that markers are being written.
func untilMarked(ctx context.Context, attempt func() (again bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, markersTimeout)
	defer cancel()
	for {
		if again, err := attempt(); err != nil || !again {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func isConcurrent(response kmsg.Response) bool {
	var code int16
	switch typed := response.(type) {
	case *kmsg.InitProducerIDResponse:
		code = typed.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		code = typed.ErrorCode
	case *kmsg.EndTxnResponse:
		code = typed.ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		if len(typed.Topics) > 0 && len(typed.Topics[0].Partitions) > 0 {
			code = typed.Topics[0].Partitions[0].ErrorCode
		}
	}
	return code == kerr.ConcurrentTransactions.Code
}

type retryingClient struct{ kmsg.Requestor }

// retrying repeats a raw request after CONCURRENT_TRANSACTIONS, as a producer does.
func retrying(client kmsg.Requestor) kmsg.Requestor { return retryingClient{client} }

func (c retryingClient) Request(ctx context.Context, request kmsg.Request) (response kmsg.Response, err error) {
	err = untilMarked(ctx, func() (bool, error) {
		var failure error
		response, failure = c.Requestor.Request(ctx, request)
		return failure == nil && isConcurrent(response), failure
	})
	return response, err
}

type settlingClient struct{ client *kgo.Client }

// settling ends a transaction and waits for its markers, for tests that read the outcome at once.
func settling(client *kgo.Client) settlingClient { return settlingClient{client} }

func (c settlingClient) EndTransaction(ctx context.Context, commit kgo.TransactionEndTry) error {
	if err := c.client.EndTransaction(ctx, commit); err != nil {
		return err
	}
	return c.awaitMarkers(ctx)
}

func (c settlingClient) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := c.client.Request(ctx, request)
	if _, ends := request.(*kmsg.EndTxnRequest); ends && err == nil {
		err = c.awaitMarkers(ctx)
	}
	return response, err
}

func (c settlingClient) awaitMarkers(ctx context.Context) error {
	request := kmsg.NewPtrListTransactionsRequest()
	request.StateFilters = []string{"PrepareCommit", "PrepareAbort"}
	return untilMarked(ctx, func() (bool, error) {
		response, err := request.RequestWith(ctx, c.client)
		return err == nil && len(response.TransactionStates) > 0, err
	})
}
