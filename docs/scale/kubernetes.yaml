# Eight parts of a campaign in labs, and what brings them together.
#   kubectl create configmap trials --from-file=trials/
#   kubectl apply -f kubernetes.yaml
#   kubectl wait --for=condition=complete --timeout=24h job/schism
#   kubectl patch job schism-merge -p '{"spec":{"suspend":false}}'
apiVersion: batch/v1
kind: Job
metadata:
  name: schism
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 3
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 60
      # The pod's root is nobody on the node, and what is allowed below holds for the pod alone.
      # The volume must support ID-mapped mounts, which NFS does not; there, leave hostUsers and
      # procMount out and say privileged: true.
      hostUsers: false
      containers:
        - name: part
          image: registry.example/schism:0.5.0
          command: [sh, -c, 'schism run /trials/*.toml --seeds 1..100 --into /runs/1 --part $((JOB_COMPLETION_INDEX + 1))/8 || [ $? -le 4 ]']
          securityContext:
            procMount: Unmasked
            appArmorProfile: { type: Unconfined } # the default one forbids mounts
            capabilities: { add: [SYS_ADMIN] }
          resources:
            requests: { cpu: "2", memory: 2Gi }
            limits: { memory: 2Gi } # the lab's disks are in memory
          volumeMounts:
            - { name: trials, mountPath: /trials }
            - { name: runs, mountPath: /runs }
      volumes:
        - name: trials
          configMap: { name: trials }
        - name: runs
          persistentVolumeClaim: { claimName: runs } # ReadWriteMany
---
apiVersion: batch/v1
kind: Job
metadata:
  name: schism-merge
spec:
  suspend: true
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: merge
          image: registry.example/schism:0.5.0
          command: [sh, -c, 'schism merge /runs/1 --tally || [ $? -le 4 ]']
          volumeMounts:
            - { name: runs, mountPath: /runs }
      volumes:
        - name: runs
          persistentVolumeClaim: { claimName: runs }
---
# Simulated trials need no right at all.
apiVersion: batch/v1
kind: Job
metadata:
  name: schism-sim
spec:
  completionMode: Indexed
  completions: 100
  parallelism: 20
  backoffLimitPerIndex: 3
  template:
    spec:
      restartPolicy: Never
      securityContext: { runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: part
          image: registry.example/schism:0.5.0
          command:
            - sh
            - -c
            - >-
              schism sim raft --seeds 1..1000000 --into /runs/sim
              --part $((JOB_COMPLETION_INDEX + 1))/100 || [ $? -le 4 ]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: "2", memory: 1Gi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: runs, mountPath: /runs }
      volumes:
        - name: runs
          persistentVolumeClaim: { claimName: runs }
