{{- $name := include "kraftgo.name" . }}
{{- $v := .Values }}
{{- $backup := $v.backup | default dict }}
{{- $restore := include "kraftgo.restoreState" . | fromJson }}

{{- /* Refusals that the schema cannot express. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) }}
{{- fail (printf "name: %q cannot name a Service. Set name to at most 40 small letters, digits and hyphens, with a letter first" $name) }}
{{- end }}
{{- range $setting, $_ := $v.settings }}
{{- if regexMatch "^((advertised\\.)?listeners|advertised\\.domain|listener\\.security\\.protocol\\.map|(internal|gossip|admin|registry)\\.(advertised\\.)?listener|(broker|node)\\.id|data\\.dir|log\\.dirs?|cluster\\.(seeds|secret.*|admin\\..*|authority\\..*|pod\\..*))$" $setting }}
{{- fail (printf "settings: the chart sets %s itself. Remove it, and use the values outside, storage and secrets" $setting) }}
{{- end }}
{{- end }}
{{- if and $v.secrets.authority $v.secrets.certificate }}
{{- fail "secrets: give either authority or certificate" }}
{{- end }}
{{- if and (not $v.secure) (or $v.secrets.password $v.secrets.authority $v.secrets.certificate $v.outside.certificateSecret (eq $v.outside.type "onePort")) }}
{{- fail "secure: a password, certificates and outside.type=onePort need secure=true" }}
{{- end }}
{{- if and (eq $v.outside.type "onePort") (not $v.outside.onePort.domain) }}
{{- fail "outside.onePort.domain: give the domain whose names point to the load balancer, such as kafka.example.com" }}
{{- end }}
{{- if and $v.console.ingress.enabled (not $v.console.ingress.host) }}
{{- fail "console.ingress.host: give the name at which browsers find the console" }}
{{- end }}
{{- if and $v.console.ingress.enabled $v.secure (not $v.console.ingress.tlsSecret) }}
{{- fail "console.ingress.tlsSecret: give a Secret with the certificate for the Ingress, so that no password crosses the network in clear" }}
{{- end }}
{{- if and $v.console.ingress.enabled (ge (int $v.console.ingress.pod) (int $v.replicas)) }}
{{- fail "console.ingress.pod: want a number below replicas" }}
{{- end }}
{{- if and (eq $v.rack.from "pod") (not (has $v.rack.label (list "topology.kubernetes.io/zone" "topology.kubernetes.io/region"))) }}
{{- fail "rack.label: Kubernetes copies only the labels of the zone and the region to pods. Use rack.from=machine" }}
{{- end }}
{{- $containers := list "kraftgo" "zone" }}
{{- range $v.sidecars }}
{{- if has .name $containers }}
{{- fail (printf "sidecars: the pod has a container with the name %s already. Choose another name" .name) }}
{{- end }}
{{- $containers = append $containers .name }}
{{- end }}
{{- include "kraftgo.checkSettings" . }}
{{- include "kraftgo.checkBackup" . }}
{{- $volumes := list "data" "nodes" "password" "authority" "certificate" "outside" "account" "kraftgo-repair" }}
{{- if $backup.keySecret }}{{ $volumes = append $volumes "backup-key" }}{{ end }}
{{- if $backup.claim }}{{ $volumes = append $volumes "backup-claim" }}{{ end }}
{{- range concat $v.storage.extra $v.extraVolumes }}
{{- if has .name $volumes }}
{{- fail (printf "storage.extra, extraVolumes: the pod has a volume with the name %s already. Choose another name" .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}

{{- /* Refusals that follow from the cluster in the volumes. 'helm template' cannot see it. */}}
{{- $extra := list }}
{{- range $v.storage.extra }}{{ $extra = append $extra .name }}{{ end }}
{{- $before := (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-state")).data }}
{{- if and $before (include "kraftgo.hasVolumes" .) }}
{{- if ne $before.secure (toString $v.secure) }}
{{- fail (printf "secure: the cluster in the volumes data-%s-N was created with secure=%s, and keeps that. For a new cluster, choose another name, or delete these volumes. The ConfigMap %[1]s-state has this record" $name $before.secure) }}
{{- end }}
{{- if and .Release.IsInstall (lt (int $v.replicas) (int $before.replicas)) }}
{{- fail (printf "replicas: the cluster in the volumes data-%s-N has %s nodes. Install it with replicas=%[2]s; an upgrade to fewer then drains the others" $name $before.replicas) }}
{{- end }}
{{- /* Nodes with data ignore a restore. An upgrade may correct one that no node has completed. */}}
{{- if and $restore.restoreAddress (ne (toJson $restore) (pick $before "restoreAddress" "restoreTime" "restorePoint" | toJson)) }}
{{- if or .Release.IsInstall (not $before.restoreAddress) (dig "status" "readyReplicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) }}
{{- fail (printf "restore: a restore needs new volumes, and data-%s-N exist. Restore under another name, or uninstall and delete these claims first. To keep their cluster, remove the values of restore" $name) }}
{{- end }}
{{- end }}
{{- range splitList "," ($before.extraVolumes | default "") | compact }}
{{- if not (has . $extra) }}
{{- fail (printf "storage.extra: the nodes have records in their volumes %s-%s-N. Keep the entry with the name %[1]s" . $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $before (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if ne $before.storage (toJson $v.storage) }}
{{- fail (printf "storage: Kubernetes does not let a StatefulSet change its volumes, which are %s. 'kraftgo manual kubernetes#larger-or-further-volumes' has the steps" $before.storage) }}
{{- end }}
{{- range $value, $secret := merge (dict "apply.passwordSecret" $v.apply.passwordSecret "outside.certificateSecret" $v.outside.certificateSecret "backup.keySecret" $backup.keySecret "backup.credentialsSecret" $backup.credentialsSecret) $v.secrets }}
{{- if and $secret (not (lookup "v1" "Secret" $.Release.Namespace $secret)) }}
{{- fail (printf "%s: there is no Secret %s. Create it first" (contains "." $value | ternary $value (print "secrets." $value)) $secret) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Release.IsUpgrade (not $before) }}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items }}
{{- if and (hasSuffix "-state" .metadata.name) (eq (dig "labels" "app.kubernetes.io/name" "" .metadata) "kraftgo") (eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name) }}
{{- fail (printf "name: the cluster of this release has the name %s, and another name would found an empty one. Keep that name" (trimSuffix "-state" .metadata.name)) }}
{{- end }}
{{- end }}
{{- end }}
# The pods read the number of nodes from here, so that another number does not restart them. The same holds for a restore.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kraftgo.metadata" (list . "-state") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  replicas: {{ quote $v.replicas }}
  secure: {{ quote $v.secure }}
  storage: {{ toJson $v.storage | quote }}
  extraVolumes: {{ join "," $extra | quote }}
  {{- if $restore.restoreAddress }}
  {{- toYaml $restore | nindent 2 }}
  {{- end }}
