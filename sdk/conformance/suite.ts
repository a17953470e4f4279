/** All scenarios in one process, so that they share the drivers and the cluster. */
import { checkSelection } from "./harness/scenario.ts";
import "./scenarios/vectors.ts";
import "./scenarios/resume.ts";
import "./scenarios/restore.ts";
import "./scenarios/background.ts";
import "./scenarios/retries.ts";
import "./scenarios/failover.ts";
import "./scenarios/cluster.ts";

checkSelection();
