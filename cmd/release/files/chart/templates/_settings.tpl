{{/* The entries that the chart needs in settings that are lists, as JSON. They are added to those of the user. */}}
{{- define "kraftgo.neededEntries" -}}
{{- $name := include "kraftgo.name" . }}
{{- $hosts := list }}
{{- range list $name (print $name "-console") }}
{{- $qualified := print . "." $.Release.Namespace }}
{{- $hosts = concat $hosts (list . $qualified (print $qualified ".svc") (print $qualified ".svc." (include "kraftgo.domain" $))) }}
{{- end }}
{{- $needed := dict "console.hosts" (append $hosts .Values.console.ingress.host | compact) }}
{{- if .Values.secure }}
{{- $_ := set $needed "cluster.certificate.hosts" $hosts }}
{{- $_ := set $needed "super.users" (list "User:admin") }}
{{- end }}
{{- toJson $needed }}
{{- end }}

{{/* The user's settings and those of the backup, as arguments. Numbers must not get an exponent, and Kubernetes must not expand $(...). */}}
{{- define "kraftgo.settings" -}}
{{- $needed := include "kraftgo.neededEntries" . | fromJson }}
{{- $settings := merge (include "kraftgo.backupSettings" . | fromJson) (.Values.settings | default dict) }}
{{- if .Values.rack.followerFetching }}
{{- $settings = merge $settings (dict "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector") }}
{{- end }}
{{- include "kraftgo.mendIntegers" (list "settings" $settings) }}
{{- range $name, $value := $settings }}
{{- $separator := eq $name "super.users" | ternary ";" "," }}
{{- $texts := list }}
{{- range kindIs "slice" $value | ternary $value (list $value) }}
{{- $texts = append $texts (kindIs "string" . | ternary . (toJson .)) }}
{{- end }}
{{- with get $needed $name }}
{{- $texts = concat (join $separator $texts | splitList $separator) . | compact | uniq }}
{{- end }}
- {{ printf "--set=%s=%s" $name (join $separator $texts) | replace "$" "$$" | toJson }}
{{- end }}
{{- end }}

{{/* Refuses what would lock the hooks out, as far as the hook before a change cannot see it. */}}
{{- define "kraftgo.checkSettings" -}}
{{- $v := .Values }}
{{- if and $v.secure (not $v.secrets.authority) (not $v.secrets.certificate) }}
{{- range $setting, $_ := $v.settings }}
{{- if regexMatch "(?i)^(listener\\.name\\.inside\\.)?ssl\\.keystore\\.(location|key|certificate\\.chain)$" $setting }}
{{- fail (printf "settings: the hooks would not trust the certificate of %s. Remove it, and use secrets.certificate or outside.certificateSecret" $setting) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $v.extraEnv }}
{{- if and $v.secure (eq .name "KRAFTGO_SUPER_USERS") .value (not (has "User:admin" (.value | nospace | splitList ";"))) }}
{{- fail "extraEnv: KRAFTGO_SUPER_USERS lacks User:admin, as whom the hooks log in. Add it, or use super.users in settings" }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Helm reads the numbers of a file as float64, which rounds those from 2^53 on. This puts the largest int64 back, which
means "no limit" in Kafka, and refuses the others. The arguments are a name for errors, and a map or list, which it changes.
*/}}
{{- define "kraftgo.mendIntegers" -}}
{{- $path := first . }}
{{- $parent := last . }}
{{- range $key, $value := $parent }}
{{- if or (kindIs "map" $value) (kindIs "slice" $value) }}
{{- include "kraftgo.mendIntegers" (list (printf "%s.%v" $path $key) $value) }}
{{- else if not (kindIs "float64" $value) }}
{{- else if and (eq $value 9223372036854775807.0) (kindIs "map" $parent) }}
{{- $_ := set $parent $key "9223372036854775807" }}
{{- else if or (ge $value 9007199254740992.0) (le $value -9007199254740992.0) }}
{{- fail (printf "%s.%v: Helm rounds a number of this size. Write it in quotes" $path $key) }}
{{- end }}
{{- end }}
{{- end }}
