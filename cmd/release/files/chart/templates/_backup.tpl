{{/*
The values backup and restore may be missing: 'helm upgrade --reuse-values' takes the defaults of the former chart.
*/}}

{{/* The settings of the backup, as JSON. */}}
{{- define "kraftgo.backupSettings" -}}
{{- $backup := .Values.backup | default dict }}
{{- $settings := dict }}
{{- with $backup.address }}{{ $_ := set $settings "cluster.bucket.url" . }}{{ end }}
{{- with $backup.window }}{{ $_ := set $settings "cluster.bucket.window.ms" . }}{{ end }}
{{- if $backup.keySecret }}{{ $_ := set $settings "cluster.bucket.key.file" "/secrets/backup/key" }}{{ end }}
{{- toJson $settings }}
{{- end }}

{{/* The keys of the ConfigMap NAME-state for a restore, as JSON. A whole second includes the points within it, as with --at. */}}
{{- define "kraftgo.restoreState" -}}
{{- $restore := .Values.restore | default dict }}
{{- $time := regexReplaceAll "(T[0-9:]{8})([Z+-])" ($restore.at | default "") "${1}.999${2}" }}
{{- $point := empty $restore.point | ternary "" (kindIs "string" $restore.point | ternary $restore.point (int64 $restore.point | toString)) }}
{{- dict "restoreAddress" ($restore.address | default "") "restoreTime" $time "restorePoint" $point | toJson }}
{{- end }}

{{/* An address in a form that begins with that of each prefix above it: the endpoint, the bucket, the prefix and a slash. */}}
{{- define "kraftgo.bucketPrefix" -}}
{{ regexFind "endpoint=[^&]*" . | trimSuffix "/" }} {{ splitList "?" . | first | clean }}/
{{- end }}

{{/* Refuses wrong values of backup and restore. */}}
{{- define "kraftgo.checkBackup" -}}
{{- $backup := .Values.backup | default dict }}
{{- $restore := .Values.restore | default dict }}
{{- $addresses := dict }}
{{- if and $backup.address (ne $backup.address "none") }}{{ $_ := set $addresses "backup.address" $backup.address }}{{ end }}
{{- with $restore.address }}{{ $_ := set $addresses "restore.address" . }}{{ end }}
{{- range $value, $address := $addresses }}
{{- if regexMatch "@|[?&;]sig=" $address }}
{{- fail (printf "%s: the address has a login, which clients could read. Put it into the Secret of backup.credentialsSecret" $value) }}
{{- else if not (regexMatch "^((s3://|gs://|azure://[a-z0-9]+/)[^/?:]+([/?].*)?|/backup(/[A-Za-z0-9_][A-Za-z0-9._-]*)+/?)$" $address) }}
{{- fail (printf "%s: want s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, or /backup/NAME for a directory in backup.claim" $value) }}
{{- else if and (hasPrefix "/" $address) (not $backup.claim) }}
{{- fail (printf "backup.claim: %s is a directory. Name an existing claim that all nodes share" $value) }}
{{- else if not $backup.keySecret }}
{{- fail (printf "backup.keySecret: %s needs the key of the backup. Name a Secret of your own that has it under the name key" $value) }}
{{- end }}
{{- end }}
{{- $hasUnusedCredentials := and $backup.credentialsSecret (not (hasKey (.Values.settings | default dict) "cluster.replication.bucket.url")) }}
{{- if and (not $backup.address) (not $restore.address) (or $backup.window $backup.keySecret $hasUnusedCredentials $backup.claim) }}
{{- fail "backup.address: the other values of backup make no backup without it. Give s3://BUCKET/PREFIX, /backup/NAME or none" }}
{{- end }}
{{- range $setting, $_ := .Values.settings }}
{{- if or (hasKey (include "kraftgo.backupSettings" $ | fromJson) $setting) (and $restore.address (regexMatch "^cluster\\.restore\\.(url|time|point)$" $setting)) }}
{{- fail (printf "settings: the values backup and restore set %s. Remove it from settings" $setting) }}
{{- end }}
{{- end }}
{{- if not $restore.address }}
{{- if or $restore.at $restore.point }}
{{- fail "restore.address: restore.at and restore.point need the address of the backup. Without it, the nodes would found an empty cluster" }}
{{- end }}
{{- else if and $restore.at $restore.point }}
{{- fail "restore: give either at or point" }}
{{- else if and $restore.at (not (regexMatch "^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d(\\.\\d+)?(Z|[+-]\\d\\d:\\d\\d)$" $restore.at)) }}
{{- fail "restore.at: want a time with its zone, such as 2026-12-27T10:00:00Z" }}
{{- else if not $backup.address }}
{{- fail "backup.address: give the restored cluster a new prefix for its own backup, or none for a drill. With none, it is restored again if it loses all volumes" }}
{{- else if hasPrefix (include "kraftgo.bucketPrefix" $backup.address) (include "kraftgo.bucketPrefix" $restore.address) }}
{{- fail "backup.address: this prefix has the backup of restore.address. The restored cluster is a new one: give it another prefix, or none for a drill" }}
{{- end }}
{{- end }}
