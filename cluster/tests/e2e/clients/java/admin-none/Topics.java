/**
 * Topics has no checks, since this release has no admin client. The other checks create their
 * topics by requesting metadata for them.
 */
final class Topics {
    static void checks() {}
}
