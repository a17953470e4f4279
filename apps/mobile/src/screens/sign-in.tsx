/** Signs in by token, by name on a development cluster, or by a link that the user confirms. */
import { Button, Field, Hint, Label, useUi } from "chatcells/react-native";
import { UserError } from "chatcells/ui";
import { type ReactElement, type ReactNode, useState } from "react";
import { ScrollView, StyleSheet } from "react-native";
import { type Account, accountByName, accountByToken, SERVER_LEN_MAX, TOKEN_LEN_MAX } from "../account";
import { DEFAULT_SERVER, isLinkUsedUp } from "../device";
import type { Session } from "../session";
import { useSignOut } from "../sign-out";

const PLAIN = { autoCapitalize: "none", autoCorrect: false } as const;

/** `renewing` is the account whose token has expired. */
export function SignIn({ session, reason, renewing }: { session: Session; reason?: string | undefined; renewing?: Account }): ReactElement {
  const [server, setServer] = useState(renewing?.server ?? DEFAULT_SERVER);
  const [isByName, setByName] = useState(false);
  const [text, setText] = useState("");
  const { submit, isBusy, failure } = useSignIn(session, () => (isByName ? accountByName : accountByToken)(server, text));
  const confirmSignOut = useSignOut(session);
  const toggle = (): void => {
    setByName(!isByName);
    setText("");
  };
  return (
    <Form title="Chatcells" failure={failure}>
      {reason && <Hint>{reason}</Hint>}
      <Field {...PLAIN} label="Server address" inputMode="url" editable={!renewing} maxLength={SERVER_LEN_MAX} value={server} onChangeText={setServer} />
      <Field {...PLAIN} label={isByName ? "Your name" : "Token"} secureTextEntry={!isByName} maxLength={TOKEN_LEN_MAX + 1} value={text} onChangeText={setText} onSubmitEditing={submit} />
      <Button label="Sign in" disabled={isBusy || text.trim() === ""} onPress={submit} />
      <Button kind="plain" label={isByName ? "Use a token" : "Use the development sign-in"} onPress={toggle} />
      {renewing && <Button kind="danger" label="Sign out and delete the messages" disabled={isBusy} onPress={confirmSignOut} />}
    </Form>
  );
}

/** Nothing is sent to the link's server before the user agrees. */
export function ConfirmLink({ offer, session, onDone }: { offer: Account | Error; session: Session; onDone: () => void }): ReactElement {
  const { submit, isBusy, failure } = useSignIn(session, () => accountOfLink(offer as Account), onDone);
  const { strings } = useUi();
  const isValid = !(offer instanceof Error);
  return (
    <Form title={isValid ? "Sign in to this server?" : "This link does not work"} failure={isValid ? failure : strings.failure(offer)}>
      {isValid && (
        <>
          <Label bold style={styles.centred}>
            {offer.server}
          </Label>
          <Label style={styles.centred} numberOfLines={2}>
            as {offer.user}
          </Label>
          <Hint>Whoever runs this server can read what you write. Continue only if you asked for this link.</Hint>
          <Button label="Sign in" disabled={isBusy} onPress={submit} />
        </>
      )}
      <Button kind="plain" label="Cancel" disabled={isBusy} onPress={onDone} />
    </Form>
  );
}

async function accountOfLink(account: Account): Promise<Account> {
  if (await isLinkUsedUp(account)) throw new UserError("This link has been used. Ask for a new one.");
  return account;
}

function useSignIn(session: Session, account: () => Account | Promise<Account>, onDone?: () => void): { submit: () => void; isBusy: boolean; failure: string | undefined } {
  const { strings } = useUi();
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string>();
  const submit = async (): Promise<void> => {
    if (isBusy) return;
    setBusy(true);
    setFailure(undefined);
    try {
      await session.signIn(await account());
      onDone?.();
    } catch (error) {
      setFailure(strings.failure(error));
    }
    setBusy(false);
  };
  return { submit, isBusy, failure };
}

function Form({ title, failure, children }: { title: string; failure: string | undefined; children: ReactNode }): ReactElement {
  const { theme } = useUi();
  return (
    <ScrollView keyboardShouldPersistTaps="handled" contentContainerStyle={styles.form}>
      <Label role="heading" bold scale={1.6} style={[styles.centred, styles.title]}>
        {title}
      </Label>
      {failure && (
        <Label role="alert" aria-live="assertive" color={theme.danger} style={styles.centred}>
          {failure}
        </Label>
      )}
      {children}
    </ScrollView>
  );
}

const styles = StyleSheet.create({
  form: { flexGrow: 1, justifyContent: "center", gap: 12, padding: 24 },
  centred: { textAlign: "center" },
  title: { marginBottom: 12 },
});
