"""Tells a shell what the StatefulSet of Tuning/kubernetes.yaml runs in one pod.

    manifest.py FILE INDEX
"""
import shlex
import sys

import yaml

path, index = sys.argv[1:]
with open(path) as file:
    objects = {one["kind"]: one["spec"] for one in yaml.safe_load_all(file)}
service, pods = objects["Service"], objects["StatefulSet"]
pod = pods["template"]["spec"]
(container,), (volume,) = pod["containers"], pod["volumes"]

# The test starts all pods at once, and names them before they are ready. Kubernetes does that only with these settings.
assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"] and pods["podManagementPolicy"] == "Parallel"
fields = {"metadata.labels['apps.kubernetes.io/pod-index']": index}
command = container["command"]
for variable in container["env"]:
    command = [word.replace(f"$({variable['name']})", fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]) for word in command]
mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
security = pod["securityContext"]

print(f"COMMAND=({shlex.join(command)}) PROBE=({shlex.join(container['readinessProbe']['exec']['command'])})")
print(f"POD_USER={security['runAsUser']} POD_GROUP={security['runAsGroup']} FILE_GROUP={security['fsGroup']} SERVICE={pods['serviceName']}")
print(f"SECRET_MODE={volume['secret']['defaultMode']:o} SECRET_PATH={mounts[volume['name']]} DATA_PATH={mounts['data']}")
