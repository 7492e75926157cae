package api

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Kafka reads a key store again when a request sets its location to the value that it has. Here the broker that
// gets such a request reads its files, and the controller gets the rest of the request. Nothing about keys is
// stored, and no request can give a broker other files or passwords.

// keyFileSettings are the settings that such a request may repeat.
var keyFileSettings = []string{
	"ssl.keystore.location", "ssl.keystore.type", "ssl.keystore.password", "ssl.key.password",
	"ssl.truststore.location", "ssl.truststore.type", "ssl.truststore.password",
}

// splitKeyFileSetting returns the listener in the name of one of keyFileSettings, or "", and the name without it.
func splitKeyFileSetting(name string) (listener, setting string, ok bool) {
	if rest, hasPrefix := strings.CutPrefix(name, "listener.name."); hasPrefix {
		listener, name, _ = strings.Cut(rest, ".")
	}
	return listener, name, slices.Contains(keyFileSettings, name)
}

// isKeyFileSetting reports whether a change of a resource sets one of keyFileSettings for one broker.
func isKeyFileSetting(resourceType int8, resource, name string, value *string) bool {
	_, _, ok := splitKeyFileSetting(name)
	return ok && metadata.ResourceType(resourceType) == metadata.ResourceBroker && resource != "" && value != nil
}

// namesKeyFiles reports whether a request to alter settings has one for which isKeyFileSetting is true.
func namesKeyFiles(m message.Request) bool {
	switch m := m.(type) {
	case *message.IncrementalAlterConfigsRequest:
		for _, q := range m.Resources {
			for _, c := range q.Configs {
				if control.Op(c.ConfigOperation) == control.OpSet && isKeyFileSetting(q.ResourceType, q.ResourceName, c.Name, c.Value) {
					return true
				}
			}
		}
	case *message.AlterConfigsRequest:
		for _, q := range m.Resources {
			for _, c := range q.Configs {
				if isKeyFileSetting(q.ResourceType, q.ResourceName, c.Name, c.Value) {
					return true
				}
			}
		}
	}
	return false
}

// concernsThisBroker reports whether the broker that receives an IncrementalAlterConfigs request must serve it.
func concernsThisBroker(m message.Request) bool { return concernsOnlyLoggers(m) || namesKeyFiles(m) }

// wrongPasswordPause is how long no password is compared after a wrong one. The answer tells a client whether
// it has guessed a password, and one request can have thousands.
const wrongPasswordPause = time.Second

// keyRenewals is locked during a renewal.
type keyRenewals struct {
	sync.Mutex
	wrongPasswordAt time.Time
}

// renewKeys reads the files of the listeners that some settings of a broker are for.
func (b *Broker) renewKeys(r *listen.Request, broker string, settings []control.Setting, validateOnly bool) *control.Refusal {
	if denial := b.denialOfConfigs(r, auth.AlterConfigs, metadata.Resource{Type: metadata.ResourceBroker, Name: broker}); denial != nil {
		return denial
	}
	if own := strconv.Itoa(int(b.ID)); broker != own {
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: "Unexpected broker id, expected " + own + ", but received " + broker}
	}
	b.renewals.Lock()
	defer b.renewals.Unlock()
	renewed := map[string]bool{}
	for _, s := range settings {
		listener, name, _ := splitKeyFileSetting(s.Name)
		isKnown, isPassword := false, strings.HasSuffix(name, ".password")
		if isPassword && time.Since(b.renewals.wrongPasswordAt) < wrongPasswordPause {
			return &control.Refusal{Code: wire.ErrInvalidRequest, Message: "A request has just had a wrong password for the keys of this broker. Try again in a second."}
		}
		for own, keys := range b.Keys {
			if (listener == "" || strings.EqualFold(listener, own)) && keys.Has(name, *s.Value) {
				isKnown, renewed[own] = true, true
			}
		}
		if !isKnown && isPassword {
			b.renewals.wrongPasswordAt = time.Now()
			b.Audit.loggerFor(eventDenials).Info("wrong password for keys", append(authorDetails(r.Caller()), "broker", broker, "setting", name)...)
		}
		if !isKnown {
			const advice = ". It is not the value of a listener with TLS on this broker. " +
				"Write new keys to the files that the broker has, or restart it with other settings."
			return &control.Refusal{Code: wire.ErrInvalidRequest, Message: config.NotDynamicMessage(s.Name) + advice}
		}
	}
	if validateOnly {
		return nil
	}
	var failures []string
	for _, listener := range slices.Sorted(maps.Keys(renewed)) {
		if err := b.Keys[listener].Renew(); err != nil {
			failures = append(failures, fmt.Sprintf("Listener %s keeps its former keys: %v", listener, err))
		} else {
			b.Audit.loggerFor(eventSettings).Info("keys read again", append(authorDetails(r.Caller()), "broker", broker, "listener", listener)...)
		}
	}
	if failures != nil {
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: strings.Join(failures, "; ")}
	}
	return nil
}

// failureOfRelay is the refusal for the part of a request that the controller has not answered.
func failureOfRelay(err error) *control.Refusal {
	return &control.Refusal{Code: wire.ErrRequestTimedOut, Message: "The controller did not answer: " + err.Error()}
}

// renewKeysIncrementally serves an IncrementalAlterConfigs request for which namesKeyFiles is true. If it has
// nothing else, it needs no controller.
func (b *Broker) renewKeysIncrementally(r *listen.Request, m *message.IncrementalAlterConfigsRequest) message.Response {
	r.BeginWait()
	response, rest := &message.IncrementalAlterConfigsResponse{}, &message.IncrementalAlterConfigsRequest{ValidateOnly: m.ValidateOnly}
	answer := func(q message.IncrementalAlterConfigsRequestResource, refusal *control.Refusal) {
		a := message.IncrementalAlterConfigsResponseResource{ResourceType: q.ResourceType, ResourceName: q.ResourceName}
		if refusal != nil {
			a.ErrorCode, a.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
		}
		response.Resources = append(response.Resources, a)
	}
	for _, q := range m.Resources {
		var settings []control.Setting
		q.Configs = slices.DeleteFunc(q.Configs, func(c message.IncrementalAlterConfigsRequestConfig) bool {
			isForKeys := control.Op(c.ConfigOperation) == control.OpSet && isKeyFileSetting(q.ResourceType, q.ResourceName, c.Name, c.Value)
			if isForKeys {
				settings = append(settings, control.Setting{Name: c.Name, Value: c.Value})
			}
			return isForKeys
		})
		if settings != nil {
			if refusal := b.renewKeys(r, q.ResourceName, settings, m.ValidateOnly); refusal != nil || len(q.Configs) == 0 {
				answer(q, refusal)
				continue
			}
		}
		rest.Resources = append(rest.Resources, q)
	}
	if rest.Resources == nil {
		return response
	}
	var relayed message.IncrementalAlterConfigsResponse
	if err := b.askController(r, rest, r.Header.Version, relayTimeout, &relayed); err != nil {
		for _, q := range rest.Resources {
			answer(q, failureOfRelay(err))
		}
		return response
	}
	response.Resources = append(response.Resources, relayed.Resources...)
	return response
}

// renewKeysAndReplace is renewKeysIncrementally for AlterConfigs, which kafka-configs sends before Kafka 4.0. The
// other settings of the request replace those of the broker, also if there are none.
func (b *Broker) renewKeysAndReplace(r *listen.Request, m *message.AlterConfigsRequest) message.Response {
	r.BeginWait()
	response, rest := &message.AlterConfigsResponse{}, &message.AlterConfigsRequest{ValidateOnly: m.ValidateOnly}
	refuse := func(q message.AlterConfigsRequestResource, refusal *control.Refusal) {
		response.Resources = append(response.Resources, message.AlterConfigsResponseResource{
			ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message),
		})
	}
	for _, q := range m.Resources {
		var settings []control.Setting
		q.Configs = slices.DeleteFunc(q.Configs, func(c message.AlterConfigsRequestConfig) bool {
			isForKeys := isKeyFileSetting(q.ResourceType, q.ResourceName, c.Name, c.Value)
			if isForKeys {
				settings = append(settings, control.Setting{Name: c.Name, Value: c.Value})
			}
			return isForKeys
		})
		if settings != nil {
			if refusal := b.renewKeys(r, q.ResourceName, settings, m.ValidateOnly); refusal != nil {
				refuse(q, refusal)
				continue
			}
		}
		rest.Resources = append(rest.Resources, q)
	}
	if rest.Resources == nil {
		return response
	}
	var relayed message.AlterConfigsResponse
	if err := b.askController(r, rest, r.Header.Version, relayTimeout, &relayed); err != nil {
		for _, q := range rest.Resources {
			refuse(q, failureOfRelay(err))
		}
		return response
	}
	response.Resources = append(response.Resources, relayed.Resources...)
	return response
}
