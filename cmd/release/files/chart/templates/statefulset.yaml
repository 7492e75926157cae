{{- $name := include "kraftgo.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $v := .Values }}
{{- $backup := $v.backup | default dict }}
{{- $protocol := ternary "SASL_SSL" "PLAINTEXT" $v.secure }}
{{- $scheme := ternary "HTTPS" "HTTP" $v.secure }}
{{- $hasOutside := ne $v.outside.type "none" }}
{{- $secrets := list "nodes" }}
{{- if $v.secure }}
{{- $secrets = list "nodes" "password" (empty $v.secrets.certificate | ternary "authority" "certificate") }}
{{- end }}
{{- $needed := include "kraftgo.neededEntries" . | fromJson }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kraftgo.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $v.replicas }}
  # The nodes found the cluster together, so none waits for another one to be ready. Updates still
  # restart one pod after another.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kraftgo.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      {{- /* Azure gives a token only to pods with this label. */}}
      {{- $identity := hasKey ($v.serviceAccountAnnotations | default dict) "azure.workload.identity/client-id" | ternary (dict "azure.workload.identity/use" "true") dict }}
      labels: {{ merge (include "kraftgo.nodeLabels" . | fromYaml) ($v.podLabels | default dict) ($v.commonLabels | default dict) $identity | toJson }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "kraftgo") $v.podAnnotations | toJson }}
    spec:
      {{- include "kraftgo.pod" . | nindent 6 }}
      serviceAccountName: {{ quote $name }}
      automountServiceAccountToken: false
      # preStop, and a minute in which the node hands its partitions over
      terminationGracePeriodSeconds: {{ add $v.stopWaitSeconds 60 }}
      {{- with $v.scheduling.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- $selector := dict "matchLabels" (include "kraftgo.nodeLabels" . | fromYaml) }}
      {{- $machines := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
      affinity:
        {{- with $v.scheduling.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- if $v.scheduling.onePerMachine }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $machines }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $machines }}}]
          {{- end }}
      {{- $zones := dict "topologyKey" $v.rack.label "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector }}
      topologySpreadConstraints: {{ $v.scheduling.topologySpreadConstraints | default (list $zones) | toJson }}
      {{- /* Kubernetes starts a sidecar with restartPolicy first and stops it last, if it is among the init containers. */}}
      {{- $earlySidecars := list }}
      {{- range $v.sidecars }}{{ if .restartPolicy }}{{ $earlySidecars = append $earlySidecars . }}{{ end }}{{ end }}
      {{- if or $earlySidecars (eq $v.rack.from "machine") }}
      initContainers:
      {{- end }}
        {{- range $earlySidecars }}
        - {{ toJson . }}
        {{- end }}
      {{- if eq $v.rack.from "machine" }}
        - name: zone
          {{- include "kraftgo.container" . | nindent 10 }}
          resources: {{ toJson $v.hooks.resources }}
          args: [kubernetes, zone, "--label={{ $v.rack.label }}", $(MACHINE), /data]
          env:
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: kraftgo
          {{- include "kraftgo.container" . | nindent 10 }}
          args:
            - run
            - --data=/data
            - --expect=$(NODES)
            - --seed={{ $name }}-nodes.{{ $namespace }}.svc:9094
            - --secret-file=/secrets/nodes/secret
            - --set=cluster.pod.name=$(POD_NAME)
            - --set=cluster.pod.uid=$(POD_UID)
            - --set=internal.advertised.listener=$(POD_NAME).{{ $namespace }}.svc:9093
            - --client=INSIDE://:9092{{ if $hasOutside }},OUTSIDE://:9095{{ end }}
            - --set=listener.security.protocol.map=INSIDE:{{ $protocol }}{{ if $hasOutside }},OUTSIDE:{{ $protocol }}{{ end }}
            {{- if eq $v.outside.type "nodePorts" }}
            - --advertise=INSIDE://$(POD_NAME).{{ $namespace }}.svc:9092,OUTSIDE://{{ $v.outside.nodePorts.host | default "[$(MACHINE_ADDRESS)]" }}:{{ $v.outside.nodePorts.first }}
            - --set=cluster.pod.listener=OUTSIDE
            {{- else }}
            - --advertise=INSIDE://$(POD_NAME).{{ $namespace }}.svc:9092
            {{- end }}
            {{- if eq $v.outside.type "onePort" }}
            - --set=advertised.domain=OUTSIDE://{{ $v.outside.onePort.domain }}:{{ $v.outside.onePort.port }}
            {{- with $v.outside.onePort.proxyAddresses }}
            - {{ print "--set=listener.name.outside.proxy.protocol.addresses=" (join "," .) | quote }}
            {{- end }}
            {{- else }}
            - --set=advertised.domain=
            {{- end }}
            {{- if $v.secure }}
            - --secure
            - --set=cluster.admin.password.file=/secrets/password/password
            {{- if $v.secrets.certificate }}
            - --set=ssl.keystore.location=/secrets/certificate
            {{- else }}
            - --set=cluster.authority.certificate.file=/secrets/authority/tls.crt
            - --set=cluster.authority.key.file=/secrets/authority/tls.key
            - --set=cluster.certificate.hosts={{ get $needed "cluster.certificate.hosts" | join "," }}
            {{- end }}
            {{- if and $hasOutside $v.outside.certificateSecret }}
            - --set=listener.name.outside.ssl.keystore.location=/secrets/outside
            {{- end }}
            {{- end }}
            - --registry={{ ternary ":9681" "none" $v.registry.enabled }}
            - --set=console.hosts={{ get $needed "console.hosts" | join "," }}
            - --set=min.insync.replicas={{ ge (int $v.replicas) 3 | ternary 2 1 }}
            {{- with $v.storage.extra }}
            - --set=log.dirs={{ range $i, $disk := . }}{{ if $i }},{{ end }}/disks/{{ $disk.name }}/kraftgo{{ end }}
            {{- end }}
            {{- include "kraftgo.settings" . | trim | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: MACHINE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: NODES
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: replicas}}
            # An older image ignores these variables, and would refuse their flags.
            - {name: CLIENTS_SERVICE, value: {{ $name }}.{{ $namespace }}.svc.{{ include "kraftgo.domain" . }}}
            - {name: POD_IDLE_FILE, value: /kraftgo-repair/$(POD_NAME)}
            {{- if eq $v.rack.from "pod" }}
            - name: KRAFTGO_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $v.rack.label }}']"}}
            {{- end }}
            {{- if $v.secure }}
            - {name: KRAFTGO_COMMAND_CONFIG, value: /data/admin.properties} # for 'kubectl exec'
            {{- end }}
            {{- if $backup.keySecret }}
            # Only a founder uses these. A container reads them at each start, so a correction needs no new pod.
            {{- range $variable, $key := dict "URL" "restoreAddress" "TIME" "restoreTime" "POINT" "restorePoint" }}
            - name: KRAFTGO_CLUSTER_RESTORE_{{ $variable }}
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: {{ $key }}, optional: true}}
            {{- end }}
            {{- end }}
            {{- range $v.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with $backup.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: internal, containerPort: 9093}
            - {name: gossip, containerPort: 9094}
            - {name: gossip-udp, containerPort: 9094, protocol: UDP}
            {{- if $hasOutside }}
            - {name: outside, containerPort: 9095}
            {{- end }}
            - {name: admin, containerPort: 9644}
            {{- if $v.registry.enabled }}
            - {name: registry, containerPort: 9681}
            {{- end }}
          # A node may wait for the others, or read a long log, before it serves. It has an hour.
          # A restore may take longer: /healthz answers while it runs.
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An update goes on with the next pod when this one is ready: when its replicas have caught up.
          readinessProbe:
            httpGet: {path: "/readyz?scope=synced", port: admin, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                command: [/kraftgo, kubernetes, prestop, "--wait={{ $v.stopWaitSeconds }}s"]
          resources: {{ toJson $v.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: kraftgo-repair, mountPath: /kraftgo-repair, readOnly: true}
            {{- range $v.storage.extra }}
            - {name: {{ quote .name }}, mountPath: /disks/{{ .name }}}
            {{- end }}
            {{- range $secrets }}
            - {name: {{ . }}, mountPath: /secrets/{{ . }}, readOnly: true}
            {{- end }}
            {{- if and $hasOutside $v.outside.certificateSecret }}
            - {name: outside, mountPath: /secrets/outside, readOnly: true}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: backup-key, mountPath: /secrets/backup, readOnly: true}
            {{- end }}
            {{- if $backup.claim }}
            - {name: backup-claim, mountPath: /backup}
            {{- if hasPrefix "/" $backup.address }}
            # The directory must exist, and Kubernetes makes a subPath.
            - {name: backup-claim, mountPath: {{ clean $backup.address | quote }}, subPath: {{ clean $backup.address | trimPrefix "/backup/" | quote }}}
            {{- end }}
            {{- end }}
            {{- range $v.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range $v.sidecars }}
        {{- if not .restartPolicy }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      volumes:
        - name: kraftgo-repair
          configMap: {name: {{ $name }}-repair}
        {{- range $secrets }}
        - name: {{ . }}
          secret: {secretName: {{ include "kraftgo.secret" (list $ .) | quote }}, defaultMode: 0440}
        {{- end }}
        {{- if and $hasOutside $v.outside.certificateSecret }}
        - name: outside
          secret: {secretName: {{ quote $v.outside.certificateSecret }}, defaultMode: 0440}
        {{- end }}
        {{- if eq $v.rack.from "machine" }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- end }}
        {{- with $backup.keySecret }}
        - name: backup-key
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: key, path: key}]}
        {{- end }}
        {{- with $backup.claim }}
        - name: backup-claim
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- range $v.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    {{- range prepend $v.storage.extra (dict "name" "data" "size" $v.storage.size "className" $v.storage.className) }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: {{ quote .name }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .className | default $v.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ toJson .size }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kraftgo.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kraftgo.nodeLabels" . | nindent 6 }}
