# tests/interop/domain_loss.py: a cluster in two fault domains, and the commands of docs/domain-loss.md.
import os
import re
import shutil

import manual
from harness import command

PAGE = "docs/domain-loss.md"
RECOVER = "Recover the quorum"
RACKS = {number: f"FD{(number - 1) % 2}UD{number}" for number in range(1, 7)}


def settings():
    (block,) = manual.blocks(manual.section(PAGE, "Two fault domains"))
    return dict(line.split(": ") for line in block.splitlines())


def follow(cluster, heading, index, number, code=0, **variables):
    """One block of the page on one node. All nodes share the directory of the exports."""
    node, world, output = cluster.node(number), cluster.world, None
    for found in manual.COMMAND.findall(manual.sections(PAGE)[heading][index]):
        line = re.sub(r"^sudo (-u millrace )?", "", found)
        if line.startswith("systemctl start"):
            node.start(wait=False)
        elif line.startswith("systemctl stop"):
            node.stop() if node.alive() else node.kill()
        else:
            line = line.replace("/etc/millrace/millrace.yaml", str(node.config))
            line = re.sub(r"^millrace", str(world.millrace), line.replace("/var/lib/millrace", str(world.folder)))
            environment = os.environ | variables | {"N": str(number), "MILLRACE_BOOTSTRAP": cluster.servers}
            output = command(["bash", "-ec", line], env=environment, code=code, cwd=world.folder, timeout=180)
    return output


def destroy(cluster, numbers, keep_disks=False):
    for number in numbers:
        cluster.node(number).process.kill()
    for number in numbers:
        data = cluster.node(number).kill().data
        if not keep_disks:
            shutil.rmtree(data)


def recover(cluster, survivors):
    """Returns the output of the dry run."""
    listed = {"SURVIVORS": ",".join(map(str, survivors))}
    for number in survivors:
        follow(cluster, RECOVER, 0, number)
    shown = follow(cluster, RECOVER, 1, survivors[0], **listed)
    for index in (2, 3):
        for number in survivors:
            follow(cluster, RECOVER, index, number, **listed)
    return shown
